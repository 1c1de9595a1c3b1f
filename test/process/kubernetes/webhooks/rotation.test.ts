import "reflect-metadata"
import { KeyObject, webcrypto, X509Certificate } from "node:crypto"
import * as x509 from "@peculiar/x509"
import test, { type ExecutionContext } from "ava"
import type { KeyPair } from "../../../../kubernetes/certificates/certificates.ts"
import { issueCertificates } from "../../../../kubernetes/certificates/issue.ts"
import { rotateCertificates } from "../../../../kubernetes/certificates/rotation.ts"
import { getObjectAt, asString } from "../../../../common/json.ts"
import { connectTo, fakeApi, accelerated, memoryLog, status } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"
import { embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"

const dnsName = `metallb-webhook-service.${ours}.svc`
const secretName = "metallb-webhook-cert"
const configuration = {
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "ValidatingWebhookConfiguration",
  metadata: { name: "metallb-webhook-configuration" },
  webhooks: ["a", "b"].map((name) => ({
    name: `${name}.metallb.io`,
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    clientConfig: { service: { namespace: ours, name: "metallb-webhook-service", path: `/${name}` } },
  })),
}
const pem = (base64: unknown) => Buffer.from(asString(base64), "base64").toString()

async function start(t: ExecutionContext, { configured = true } = {}) {
  const { server, client, log, time } = await embeddedCluster(t)
  if (configured) server.objects.create(configuration)
  const started: { stop(): Promise<void> }[] = []
  t.teardown(() => Promise.all(started.map((rotation) => rotation.stop())))

  const rotate = async (clock = time, name = dnsName) => {
    const { cluster } = await client()
    const served: KeyPair[] = []
    const serve = (pair: KeyPair) => void served.push(pair)
    const rotation = rotateCertificates({
      cluster,
      namespace: ours,
      secretName,
      dnsName: name,
      serve,
      log,
      time: clock,
    })
    started.push(rotation)
    return { served, rotation }
  }

  const secret = () => server.objects.get("v1", "Secret", secretName, ours)
  const data = (file: string) => pem(getObjectAt(secret(), "data")[file])
  const bundles = () => {
    const { apiVersion, kind, metadata } = configuration
    const webhooks = (server.objects.get(apiVersion, kind, metadata.name)?.["webhooks"] ?? []) as readonly unknown[]
    const definition = server.objects.get("apiextensions.k8s.io/v1", "CustomResourceDefinition", "bgppeers.metallb.io")
    return [
      ...webhooks.map((webhook) => pem(getObjectAt(webhook, "clientConfig")["caBundle"])),
      pem(getObjectAt(definition, "spec", "conversion", "webhook", "clientConfig")["caBundle"]),
    ]
  }
  return { server, log, time, rotate, secret, data, bundles }
}

test("a first start creates the Secret and a serving certificate, and puts the CA in every webhook and the CRD", async (t) => {
  const { server, log, rotate, secret, data, bundles } = await start(t)
  const { served } = await rotate()
  await until(() => served.length > 0, "served")
  t.is(secret()?.["type"], "Opaque")
  t.deepEqual(
    bundles(),
    Array.from({ length: 3 }, () => data("ca.crt")),
  )
  t.is(served[0]?.cert, data("tls.crt"))
  t.true(served[0]?.key.equals(data("tls.key")))
  const [ca, cert] = [new X509Certificate(data("ca.crt")), new X509Certificate(data("tls.crt"))]
  t.true(cert.verify(ca.publicKey))
  t.is(cert.checkHost(dnsName), dnsName)
  const managers = (object: unknown) => JSON.stringify(getObjectAt(object, "metadata")["managedFields"])
  t.regex(managers(secret()), /"manager":"MetalLB"/)
  t.false(
    log.lines.some(
      (line) => line.includes("PRIVATE") || line.includes(String(getObjectAt(secret(), "data")["ca.key"])),
    ),
  )
  const definition = server.objects.get("apiextensions.k8s.io/v1", "CustomResourceDefinition", "bgppeers.metallb.io")
  t.is(JSON.stringify(definition?.["spec"]).match(/caBundle/g)?.length, 1)
})

test("MetalLB's empty Secret is filled, and its other keys stay", async (t) => {
  const { server, rotate, secret, data } = await start(t)
  server.objects.create({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: secretName, namespace: ours, labels: { app: "metallb" } },
    data: { other: "eA==" },
  })
  const { served } = await rotate()
  await until(() => served.length > 0, "served")
  t.is(getObjectAt(secret(), "metadata", "labels")["app"], "metallb")
  t.is(data("other"), "x")
})

test("valid certificates are used without a write", async (t) => {
  const { server, rotate, secret, log } = await start(t)
  const { ca, server: own } = await issueCertificates(dnsName, Date.now())
  const encoded = (text: string) => Buffer.from(text).toString("base64")
  server.objects.create({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: secretName, namespace: ours },
    data: {
      "ca.crt": encoded(ca.cert),
      "ca.key": encoded(ca.key.reveal()),
      "tls.crt": encoded(own.cert),
      "tls.key": encoded(own.key.reveal()),
    },
  })
  const before = getObjectAt(secret(), "metadata")["resourceVersion"]
  const { served, rotation } = await rotate()
  await until(() => served.length > 0, "served")
  t.is(served[0]?.cert, own.cert)
  await until(() => rotation.counts().active + rotation.counts().depth === 0, "at rest")
  t.is(getObjectAt(secret(), "metadata")["resourceVersion"], before)
  t.false(log.lines.some((line) => line.includes("new webhook certificates")))
})

/** Returns a Secret that has only a CA of another program. Its key ID is not the SHA-1 hash of its key, as with Go 1.25. */
async function buildForeignSecret() {
  const algorithm = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256", modulusLength: 2048 }
  const generation = { ...algorithm, publicExponent: Uint8Array.of(1, 0, 1) }
  const keys = await webcrypto.subtle.generateKey(generation, true, ["sign", "verify"])
  const ca = await x509.X509CertificateGenerator.createSelfSigned({
    name: "O=metallb, CN=cert",
    notBefore: new Date("2020-01-01"),
    notAfter: new Date("2120-01-01"),
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign),
      new x509.SubjectKeyIdentifierExtension("ab".repeat(20)),
    ],
  })
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs1", format: "pem" })
  const data = { "ca.crt": btoa(ca.toString("pem")), "ca.key": btoa(key) }
  return { apiVersion: "v1", kind: "Secret", metadata: { name: secretName, namespace: ours }, data }
}

test("a certificate from MetalLB's CA is issued once", async (t) => {
  const { server, rotate, data, log } = await start(t)
  const foreign = await buildForeignSecret()
  server.objects.create(foreign)
  const { served } = await rotate()
  await until(() => served.length > 0, "served")
  t.is(data("ca.crt"), pem(foreign.data["ca.crt"]))

  const second = await rotate()
  await until(() => second.served.length > 0, "served by the next controller")
  t.is(second.served[0]?.cert, served[0]?.cert)
  t.is(log.lines.filter((line) => line.includes("new webhook certificates")).length, 1)
})

test("certificates that fail our own check are not stored, and the log says why", async (t) => {
  const { server, rotate, secret, log } = await start(t)
  const foreign = await buildForeignSecret()
  server.objects.create(foreign)
  // No certificate matches the empty name.
  const { served } = await rotate(undefined, "")
  await until(() => log.lines.some((line) => line.includes("writing the webhook certificates failed")), "an error")
  t.regex(log.lines.join(), /CA cannot issue a valid certificate.*not valid for the DNS name/)
  t.deepEqual(secret()?.["data"], foreign.data)
  t.deepEqual(served, [])
})

test("an overwritten CA bundle, Secret or server certificate is repaired", async (t) => {
  const { server, rotate, data, bundles } = await start(t)
  const { served } = await rotate()
  await until(() => served.length > 0, "served")
  const ca = data("ca.crt")

  server.objects.put(configuration)
  await until(() => bundles().every((bundle) => bundle === ca), "injected again")

  const name = { name: secretName, namespace: ours }
  const present = server.objects.get("v1", "Secret", secretName, ours)
  const { "tls.key": _, ...rest } = getObjectAt(present, "data")
  server.objects.put({ apiVersion: "v1", kind: "Secret", metadata: name, type: "Opaque", data: rest })
  await until(() => served.length > 1, "a new server certificate")
  t.is(data("ca.crt"), ca, "by the same CA")
  t.not(served[1]?.cert, served[0]?.cert)

  server.objects.delete("v1", "Secret", secretName, ours)
  await until(() => served.length > 2, "a new Secret")
  t.not(data("ca.crt"), ca)
  await until(() => bundles().every((bundle) => bundle === data("ca.crt")), "its CA is injected")
})

test("the periodic check renews certificates 90 days before they expire", async (t) => {
  const { time, rotate, data } = await start(t)
  let aheadMs = 0
  // Timers are accelerated so that twelve hours pass quickly. Request timeouts are not.
  const fast = accelerated(20_000)
  const clock = { ...fast, wallMs: () => time.wallMs() + aheadMs }
  const { served } = await rotate(clock)
  await until(() => served.length > 0, "served")
  const ca = data("ca.crt")
  aheadMs = (3650 - 89) * 86_400_000
  await until(() => served.length > 1, "renewed")
  t.not(data("ca.crt"), ca)
})

test("two controllers at once agree on one CA", async (t) => {
  const { rotate, data, bundles } = await start(t)
  const both = await Promise.all([rotate(), rotate()])
  await until(() => both.every(({ served }) => served.at(-1)?.cert === data("tls.crt")), "both serve the same")
  await until(() => bundles().every((bundle) => bundle === data("ca.crt")), "the CA is injected")
  t.pass()
})

test("a webhook configuration that stays missing is logged once, and gets the CA when it appears", async (t) => {
  const { server, log, rotate, data, bundles } = await start(t, { configured: false })
  let nowMs = 0
  const { served } = await rotate({ ...accelerated(100), monotonicMs: () => nowMs })
  await until(() => served.length > 0, "served")
  const logged = () => log.lines.filter((line) => line.includes("metallb-webhook-configuration does not exist"))
  t.deepEqual(logged(), [])
  nowMs = 30_000
  await until(() => logged().length > 0, "a warning")
  t.is(logged().length, 1)
  server.objects.create(configuration)
  await until(() => bundles().length === 3 && bundles().every((bundle) => bundle === data("ca.crt")), "injected")
})

test("rejected writes are retried and logged without keys, and only stored certificates are served", async (t) => {
  const fake = await fakeApi()
  const time = accelerated(50)
  const cluster = await connectTo(fake, { time })
  const log = memoryLog()
  const served: KeyPair[] = []
  const secretPath = `/api/v1/namespaces/${ours}/secrets`
  fake.intercept(({ url }) => url.pathname === `${secretPath}/${secretName}`, status(404, "NotFound", "no such Secret"))
  fake.intercept(({ method }) => method === "POST", status(403, "Forbidden", "may not create Secrets"))
  const rotation = rotateCertificates({
    cluster,
    namespace: ours,
    secretName,
    dnsName,
    serve: (pair) => void served.push(pair),
    log,
    time,
  })
  t.teardown(async () => {
    await rotation.stop()
    await cluster.close()
    await fake.close()
  })
  await until(() => log.lines.some((line) => line.includes("may not create Secrets")), "the reason")
  t.is(served.length, 0)
  t.false(log.lines.join().includes("PRIVATE"))
})

test("a webhook of an installation in another namespace keeps its CA", async (t) => {
  const { server, rotate, data, bundles } = await start(t, { configured: false })
  const clientConfig = { service: { namespace: "second", name: "metallb-webhook-service" }, caBundle: btoa("theirs") }
  const [own, other] = configuration.webhooks
  server.objects.create({ ...configuration, webhooks: [own, { ...other, clientConfig }] })
  const { served } = await rotate()
  await until(() => served.length > 0, "served")
  t.deepEqual(bundles().slice(0, 2), [data("ca.crt"), "theirs"])
})
