name: Bug report
description: Something is wrong in a metric, a verdict, a probe, the command line or a document.
labels: [bug]
body:
  - type: input
    id: version
    attributes:
      label: Exporter version
      description: The line that `nomad-exporter --version` prints.
    validations:
      required: true
  - type: input
    id: nomad
    attributes:
      label: Nomad version
      description: The first line of `nomad version` on the agent concerned.
    validations:
      required: true
  - type: textarea
    id: log
    attributes:
      label: Log lines
      description: >-
        The lines of the exporter's log that show the problem, or "none".
        If a line says "internal error", paste all of it: its stack shows where the bug is, and contains no secret.
        Remove names that you do not want to publish.
      render: text
    validations:
      required: true
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Name the command, the path or the metric, and quote the output.
    validations:
      required: true
