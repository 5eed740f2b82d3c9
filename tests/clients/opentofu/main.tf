terraform {
  required_providers {
    # The test links the provider's program into a local folder under this address.
    docker = { source = "lab.test/kreuzwerker/docker" }
  }
}

variable "host" { type = string }
variable "edition" { type = number }

provider "docker" {
  host = var.host
}

locals {
  server = ["httpd", "-f", "-p", "80", "-h", "/etc"]
}

resource "docker_image" "busybox" {
  name         = "busybox:latest"
  keep_locally = true
}

resource "docker_network" "private" {
  name     = "private"
  internal = true
}

resource "docker_network" "front" {
  name = "front-${var.edition}"
}

resource "docker_network" "services" {
  name   = "services"
  driver = "overlay"
}

# The provider creates this container in bridge, and disconnects it before the start.
resource "docker_container" "db" {
  name    = "db"
  image   = docker_image.busybox.image_id
  command = local.server
  restart = var.edition == 1 ? "no" : "unless-stopped"

  networks_advanced { name = docker_network.private.name }
}

# Here the disconnect from bridge fails, and the provider recognizes the message.
resource "docker_container" "app" {
  name         = "app"
  image        = docker_image.busybox.image_id
  command      = local.server
  network_mode = docker_network.front.name

  networks_advanced { name = docker_network.private.name }
}

# Without a restart_policy block, the provider sends an empty policy and reads Docker's defaults back.
resource "docker_service" "web" {
  name = "web"

  task_spec {
    container_spec {
      # The provider would add the digest to a tag, and plan to remove it again.
      image   = docker_image.busybox.repo_digest
      command = local.server
      env     = { EDITION = var.edition }
    }

    networks_advanced { id = docker_network.services.id }
  }

  endpoint_spec {
    ports { target_port = 80 }
  }
}

output "port" {
  value = docker_service.web.endpoint_spec[0].ports[0].published_port
}
