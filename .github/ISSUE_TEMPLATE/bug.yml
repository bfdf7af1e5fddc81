name: Bug report
description: Report a wrong result, a crash or a failing seed. For vulnerabilities, see SECURITY.md.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the commands or the smallest program that shows the problem.
    validations:
      required: true
  - type: textarea
    id: seed
    attributes:
      label: Seed
      description: >-
        A seed reproduces a simulated run exactly. Paste the simulator's whole `SEED=` and `Replay:`
        lines, a failing test's seed, or the playground's Share link. Otherwise write "none".
      render: text
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: >-
        The output of `conclave --version` and `node --version`, and your operating system.
        In a clone, add the commit, because a seed gives a different run on different code.
    validations:
      required: true
  - type: textarea
    id: logs
    attributes:
      label: Logs
      description: >-
        For a server, add its log and the output of `conclave admin status`.
        Remove passwords, private data and the token in the visualizer's URL.
      render: text
