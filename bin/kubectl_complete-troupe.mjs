#!/usr/bin/env node
// kubectl runs this program to complete the arguments of `kubectl troupe`.
import { launch } from "./launch.mjs"

await launch(["__complete", ...process.argv.slice(2)])
