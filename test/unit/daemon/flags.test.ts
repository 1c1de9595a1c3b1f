import test from "ava"
import { controllerFlags, speakerFlags } from "../../../daemon/flags/daemon.ts"
import { formatFlagHelp, parseFlags } from "../../../daemon/flags/parse.ts"

const parse = (args: readonly string[], env = {}) => parseFlags(speakerFlags, args, env)
const parsed = (args: readonly string[], env = {}) => {
  const result = parse(args, env)
  if (!result.ok) throw new Error(result.error)
  return result.value
}

test("one dash and two, = and the next argument are the same", (t) => {
  for (const args of [["-port=1"], ["--port=1"], ["-port", "1"], ["--port", "1"]]) {
    t.is(parsed(args).number("port"), 1, args.join(" "))
  }
})

test("a boolean stands alone or has =, and never takes the next argument", (t) => {
  t.true(parsed(["--ml-wan-config"]).boolean("ml-wan-config"))
  t.false(parsed(["--ml-wan-config=false"]).boolean("ml-wan-config"))
  t.deepEqual(parse(["--ml-wan-config", "true"]), {
    ok: false,
    error: 'unexpected argument "true": flags begin with - or --',
  })
})

test("a flag wins over the environment, the environment over the default", (t) => {
  const env = { METALLB_ML_BIND_PORT: "7000" }
  t.is(parsed([]).text("ml-bindport"), "")
  t.is(parsed([], env).text("ml-bindport"), "7000")
  t.is(parsed(["--ml-bindport=7001"], env).text("ml-bindport"), "7001")
  t.is(parsed([], { METALLB_ML_BIND_PORT: "" }).text("ml-bindport"), "", "empty counts as unset")
})

for (const [name, args, env, error] of [
  ["unknown flag", ["--nope"], {}, "flag provided but not defined: -nope"],
  ["near miss", ["--ml-bind"], {}, "flag provided but not defined: -ml-bind (did you mean -ml-bindaddr?)"],
  ["missing value", ["--port"], {}, "flag needs an argument: -port"],
  ["number", ["--port=x"], {}, 'invalid value "x" for flag -port: must be a whole number'],
  ["boolean", ["--ml-wan-config=maybe"], {}, 'invalid value "maybe" for flag -ml-wan-config: must be true or false'],
  ["no flag", ["serve"], {}, 'unexpected argument "serve": flags begin with - or --'],
] as const) {
  test(`a one-line error is printed for: ${name}`, (t) => {
    t.deepEqual(parse(args, env), { ok: false, error })
  })
}

test("the interval of gratuitous ARP has MetalLB's flag and variable", (t) => {
  t.is(parsed(["--gratuitous-arp-interval=30"]).number("gratuitous-arp-interval"), 30)
  t.is(parsed([], { METALLB_GRATUITOUS_ARP_INTERVAL: "30" }).number("gratuitous-arp-interval"), 30)
})

test("the help names every flag, its default and its environment variable, in 80 columns", (t) => {
  for (const flags of [controllerFlags, speakerFlags]) {
    const help = formatFlagHelp(flags)
    for (const flag of flags) {
      t.true(help.includes(`--${flag.name}`), flag.name)
      if (flag.env !== undefined) t.true(help.includes(flag.env), flag.env)
    }
    t.notRegex(help, /^.{81}/m)
    t.regex(help, /--port number\n\s+HTTPS port of \/metrics\. 0 disables it\. \(default 9120\)/)
  }
})

test("only a daemon's own flags compile, each with its kind", (t) => {
  const parsed = parse([])
  if (!parsed.ok) return t.fail(parsed.error)
  // @ts-expect-error The name is misspelled.
  t.throws(() => parsed.value.number("prot"))
  // @ts-expect-error The flag is the controller's.
  t.throws(() => parsed.value.number("webhook-port"))
  // @ts-expect-error The flag is a number.
  t.is(parsed.value.text("port"), "9120")
})
