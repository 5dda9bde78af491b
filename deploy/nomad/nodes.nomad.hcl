# An exporter on every client, which monitors the agent of its node. It finds the agent by itself.
# With ACLs, apply policy.hcl first: nomad acl policy apply -namespace default -job nomad-exporter nomad-exporter policy.hcl

variable "image" {
  description = "Image of the exporter, for example registry.example.org/nomad-exporter:0.1.0"
  type        = string
}

job "nomad-exporter" {
  type = "system"

  group "exporter" {
    network {
      # The same port on every node, so that the label instance stays the same.
      port "http" { static = 9441 }
    }

    # A system job is not rescheduled, so by default its third failure in half an hour would be final.
    restart {
      mode     = "delay"
      interval = "1m"
    }

    service {
      name     = "nomad-exporter"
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

      # The task API and the token for it. Nomad sets the variable itself since 1.10.3, but only with a token in another.
      env {
        NOMAD_UNIX_ADDR = "unix://${NOMAD_SECRETS_DIR}/api.sock"
      }

      identity {
        file = true
      }

      resources {
        cpu    = 100
        memory = 128
      }
    }
  }
}
