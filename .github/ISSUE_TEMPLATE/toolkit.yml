name: Bug in the toolkit
description: A problem with XDR, the RPC runtime, rpcgen-ts, rpcbind or the NFS server.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, as SECURITY.md describes.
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
      description: The smallest `.x` file and program that show the problem.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: The versions of Sundial's package, the operating system, and Node.js, Python or Go.
    validations:
      required: true
  - type: input
    id: peer
    attributes:
      label: The other side
      description: The implementation at the other end of the connection, and the transport.
      placeholder: libtirpc 1.3.3 over UDP
