#!/usr/bin/env node
import { main } from "./main.mjs"
import { becomeNode } from "./with-node.mjs"

// By default, V8 lets garbage grow to three times the live objects, and gives the young heap 128 MiB. That doubles a command's memory.
const heapFlags = ["--max-semi-space-size=16", "--heap-growing-percent=50"]

becomeNode([...heapFlags, main, ...process.argv.slice(2)])
