#!/usr/bin/env node
// kubectl runs this program to complete the arguments of `kubectl troupe`.
import { fileURLToPath } from "node:url"
import { becomeNode } from "./with-node.mjs"

becomeNode([fileURLToPath(new URL("../command/cli/main.ts", import.meta.url)), "__complete", ...process.argv.slice(2)])
