# Runs one exporter that monitors the whole region.
# Written by nomad-exporter init, which prints the commands to run this job. init --update keeps your changes.
# Put no secret into this file, because every token with read-job can read it.
#
# The job reads its tokens and TLS files only once, so that it survives an outage of the servers.
# To renew one of them, repeat the whole nomad var put command with -force, and then run:
#   nomad job restart -reschedule -on-error=fail nomad-exporter-central
#
# If the job's client is older than Nomad 1.10.2, delete each line below that has the comment "Nomad 1.10.2+".
# Then change that client's retry setting, as under "Keep templates alive in an outage" in the installation guide.

variable "client" {
  description = "Name of the Nomad client that Prometheus reaches at exporter.example.org:9441"
  type        = string
}

variable "source" {
  description = "Image of the exporter, or the URL of its single file (.pyz) for another driver than docker"
  type        = string
}

variable "driver" {
  description = "docker, exec, or raw_exec, which runs as the user of the agent"
  type        = string
  default     = "docker"
}

job "nomad-exporter-central" {
  node_pool = "all" # Delete this line for Nomad 1.5, which has no node pools.

  # Prometheus and the links in notifications have the exporter's address, so the job must stay on one client.
  constraint {
    attribute = "${node.unique.name}"
    value     = var.client
  }

  # An older client would ignore the setting "once" of the templates. # Nomad 1.10.2+
  constraint {                          # Nomad 1.10.2+
    attribute = "${attr.nomad.version}" # Nomad 1.10.2+
    operator  = "semver"                # Nomad 1.10.2+
    value     = ">= 1.10.2"             # Nomad 1.10.2+
  }                                     # Nomad 1.10.2+

  group "exporter" {
    network {
      port "http" { static = 9441 }
    }

    # Keep restarting the task, because no other client can take it.
    restart {
      mode     = "delay"
      interval = "1m"
    }

    # Keep answering for a moment after the service has left the catalog, until its users have noticed.
    shutdown_delay = "5s"

    service {
      name     = "nomad-exporter-central"
      provider = "nomad"
      port     = "http"

      check {
        type     = "http"
        path     = "/nomad/-/healthy"
        interval = "5s"
        timeout  = "2s"

        # Restart an exporter that hangs. The check is about the exporter, so an unhealthy agent does not fail it.
        check_restart {
          limit = 6
          grace = "3m" # On a busy client, the start can take more than a minute.
        }
      }
    }

    task "exporter" {
      driver = var.driver

      # The exporter's configuration file.
      template {
        destination = "local/exporter.yml"
        data        = <<-YAML
          discover:
            - address: "https://{{ or (env "attr.unique.advertise.address") (env "attr.nomad.advertise.address") }}"
              cluster: "production"
              token_file: "../secrets/token"
              jobs_token_file: "../secrets/jobs_token"
              ca_file: "../secrets/ca"
              cert_file: "../secrets/cert"
              key_file: "../secrets/key"
              server_name: client.{{ env "NOMAD_REGION" }}.nomad
          verdict:
            ephemeral_pools: ["spot"]
          web:
            listen_address: [":9441"]
            external_url: "https://ops.example.org/nomad"
            route_prefix: "/nomad"
        YAML
      }

      template {
        destination          = "secrets/token"
        data                 = "{{ with nomadVar \"nomad/jobs/nomad-exporter-central\" }}{{ .token }}{{ end }}"
        error_on_missing_key = true
        change_mode          = "noop"
        once                 = true # Nomad 1.10.2+
      }

      template {
        destination          = "secrets/jobs_token"
        data                 = "{{ with nomadVar \"nomad/jobs/nomad-exporter-central\" }}{{ .jobs_token }}{{ end }}"
        error_on_missing_key = true
        change_mode          = "noop"
        once                 = true # Nomad 1.10.2+
      }

      template {
        destination          = "secrets/ca"
        data                 = "{{ with nomadVar \"nomad/jobs/nomad-exporter-central\" }}{{ .ca }}{{ end }}"
        error_on_missing_key = true
        change_mode          = "noop"
        once                 = true # Nomad 1.10.2+
      }

      template {
        destination          = "secrets/cert"
        data                 = "{{ with nomadVar \"nomad/jobs/nomad-exporter-central\" }}{{ .cert }}{{ end }}"
        error_on_missing_key = true
        change_mode          = "noop"
        once                 = true # Nomad 1.10.2+
      }

      template {
        destination          = "secrets/key"
        data                 = "{{ with nomadVar \"nomad/jobs/nomad-exporter-central\" }}{{ .key }}{{ end }}"
        error_on_missing_key = true
        change_mode          = "noop"
        once                 = true # Nomad 1.10.2+
      }

      env {
        NOMAD_EXPORTER_CONFIG_FILE = "${NOMAD_TASK_DIR}/exporter.yml"
        SHIV_ROOT                  = "${NOMAD_TASK_DIR}" # The single file unpacks itself here.
      }

      resources {
        cpu    = 100
        memory = 256 # Raise this for more than 1,000 clients, or for thousands of jobs.
      }

      # With Docker, the task runs the image.
      dynamic "config" {
        for_each = var.driver == "docker" ? [1] : []
        content {
          image        = var.source
          network_mode = "host"
        }
      }

      # With another driver, the task downloads the single file, which needs Python 3.11 to 3.15.
      dynamic "artifact" {
        for_each = var.driver == "docker" ? [] : [1]
        content {
          source      = var.source
          destination = "local/nomad-exporter.pyz"
          mode        = "file"
        }
      }

      dynamic "config" {
        for_each = var.driver == "docker" ? [] : [1]
        content {
          command = "/usr/bin/python3"
          args    = ["${NOMAD_TASK_DIR}/nomad-exporter.pyz"]
        }
      }
    }
  }
}
