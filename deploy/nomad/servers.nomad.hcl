# A pair of exporters, each of which discovers all servers and so knows whether one can be stopped.
# With ACLs, store a token with policy.hcl first: nomad var put nomad/jobs/nomad-exporter-servers token=…

variable "image" {
  description = "Image of the exporter, for example registry.example.org/nomad-exporter:0.1.0"
  type        = string
}

job "nomad-exporter-servers" {
  group "exporter" {
    count = 2

    constraint {
      distinct_hosts = true
    }

    network {
      port "http" { to = 9441 }
    }

    service {
      name     = "nomad-exporter-servers"
      provider = "nomad"
      port     = "http"

      check {
        type     = "http"
        path     = "/-/healthy"
        interval = "5s"
        timeout  = "2s"

        # Replace an exporter that hangs. No state of an agent fails this check.
        check_restart {
          limit = 6
          grace = "1m"
        }
      }
    }

    task "exporter" {
      driver = "docker"

      config {
        image = var.image
        ports = ["http"]
      }

      env {
        NOMAD_EXPORTER_CONFIG_FILE = "${NOMAD_TASK_DIR}/fleet.yml"
      }

      template {
        destination   = "local/fleet.yml"
        change_mode   = "signal"
        change_signal = "SIGHUP"
        data          = <<-YAML
          defaults:
            token_file: ../secrets/token
            #jobs_token_file: ../secrets/jobs-token
          poll: {jobs: true}
          # Any server, and another in case the first is down at the start. Only the allowed network receives the token.
          discover:
            - {address: "http://10.0.0.1:4646", allow: [10.0.0.0/24], servers_only: true}
            - {address: "http://10.0.0.2:4646", allow: [10.0.0.0/24], servers_only: true}
        YAML
      }

      # Without ACLs, remove this template, and defaults above.
      template {
        destination = "secrets/token"
        change_mode = "noop" # The exporter reads a changed token by itself.
        data        = "{{ with nomadVar \"nomad/jobs/nomad-exporter-servers\" }}{{ .token }}{{ end }}"
      }

      # For deployments and schedules, store a token with jobs-policy.hcl as jobs_token in the same variable.
      # Then uncomment this template, and jobs_token_file above.
      #template {
      #  destination = "secrets/jobs-token"
      #  change_mode = "noop"
      #  data        = "{{ with nomadVar \"nomad/jobs/nomad-exporter-servers\" }}{{ .jobs_token }}{{ end }}"
      #}

      resources {
        cpu    = 100
        memory = 128 # Raise this for thousands of jobs; see docs/performance.md.
      }
    }
  }
}
