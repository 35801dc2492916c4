name: Bug in the store
description: A problem with kv_server, kv_client, a client library, the HTTP API or the etcd gateway.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, as SECURITY.md describes. Remove private keys and real data from what you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce it
      description: Commands or a short program. If it happened only once, describe the load and any failures at that time.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: The output of `kv_server --version`, the operating system, and the version of Node.js, Python, Go or etcd.
    validations:
      required: true
  - type: textarea
    id: cluster
    attributes:
      label: The cluster
      description: The flags of the servers, and the output of `kv_client status`.
      render: text
  - type: textarea
    id: logs
    attributes:
      label: Logs
      description: The log lines of all servers around the time of the problem.
      render: text
