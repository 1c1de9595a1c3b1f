#!/usr/bin/env node
import { main } from "./main.mjs"
import { becomeNode } from "./with-node.mjs"

becomeNode([main, ...process.argv.slice(2)])
