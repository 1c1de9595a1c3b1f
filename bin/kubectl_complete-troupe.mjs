#!/usr/bin/env node
// kubectl runs this program to complete the arguments of `kubectl troupe`.
import { main } from "./main.mjs"
import { becomeNode } from "./with-node.mjs"

becomeNode([main, "__complete", ...process.argv.slice(2)])
