#!/usr/bin/env node
import { fileURLToPath } from "node:url"
import { becomeNode } from "./with-node.mjs"

becomeNode([fileURLToPath(new URL("../command/cli/main.ts", import.meta.url)), ...process.argv.slice(2)])
