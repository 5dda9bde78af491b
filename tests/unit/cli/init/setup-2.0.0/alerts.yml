runbooks: https://wiki.example.org/nomad-runbooks
deprecatedRecords: false
alertLabels: {team: platform}
alerts:
  NomadAclOff: {enabled: false}
  NomadDeploymentFailed: {labels: {team: shop}, critical: {for: 10m}}
