# Like MetalLB's: no key of Troupe's chart alone, and keys without a value.
controller: {enabled: true, image: {repository: quay.io/metallb/controller, tag: , pullPolicy: }}
speaker:
  enabled: true
  image: {repository: quay.io/metallb/speaker, tag: , pullPolicy: }
  resources: {}
  updateStrategy: {type: RollingUpdate}
prometheus: {scrapeAnnotations: false}
frrk8s: {enabled: true}
# Of this chart.
x-image: ""
