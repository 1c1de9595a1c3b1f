// An entry point of its own in the image, so that only the threads that need the library load it.
export { RE2JS } from "re2js"
