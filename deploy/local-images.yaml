# Values for the chart bindproxy-operator that select the images of `make images`. Give them to `helm upgrade` too.
# An empty tag means the chart's version. Do not leave it out, or an upgrade keeps the tag of the installation.
image: {repository: localhost/bindproxy-operator, tag: ""}
proxyImage: {repository: localhost/bindproxy, tag: ""}
