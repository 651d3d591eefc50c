# A table with each setting that kvd keeps. test_dynamodb_opentofu_clients.py sets the variables.
variable "on" { default = true }
variable "protected" { default = true }
variable "key" { default = null }
variable "days" { default = null }
variable "view" { default = "NEW_AND_OLD_IMAGES" }
variable "units" { default = null }
variable "tags" { default = { team = "shop" } }
variable "indexes" {
  default = {
    by-state = { hash = ["state"], range = [] }
    by-place = { hash = ["country", "city"], range = ["state", "day"] }
  }
}

locals {
  index_keys = flatten([for index in var.indexes : [index.hash, index.range]])
}

resource "aws_dynamodb_table" "orders" {
  name                        = "orders"
  hash_key                    = "customer"
  range_key                   = "id"
  billing_mode                = var.units == null ? "PAY_PER_REQUEST" : "PROVISIONED"
  read_capacity               = var.units
  write_capacity              = var.units
  table_class                 = var.on ? "STANDARD_INFREQUENT_ACCESS" : "STANDARD"
  deletion_protection_enabled = var.protected
  stream_enabled              = var.on
  stream_view_type            = var.on ? var.view : null
  tags                        = var.tags

  point_in_time_recovery {
    enabled                 = var.on
    recovery_period_in_days = var.days
  }

  server_side_encryption {
    enabled     = var.on
    kms_key_arn = var.key
  }

  ttl {
    enabled        = var.on
    attribute_name = "ends"
  }

  dynamic "attribute" {
    for_each = toset(concat(["customer", "id", "day"], local.index_keys))
    content {
      name = attribute.key
      type = "S"
    }
  }

  local_secondary_index {
    name               = "by-day"
    range_key          = "day"
    projection_type    = "INCLUDE"
    non_key_attributes = ["price"]
  }

  dynamic "global_secondary_index" {
    for_each = var.indexes
    iterator = index
    content {
      name            = index.key
      projection_type = "ALL"
      read_capacity   = var.units
      write_capacity  = var.units

      dynamic "key_schema" {
        for_each = concat(index.value.hash, index.value.range)
        content {
          attribute_name = key_schema.value
          key_type       = contains(index.value.hash, key_schema.value) ? "HASH" : "RANGE"
        }
      }
    }
  }
}

resource "aws_dynamodb_table" "sessions" {
  name         = "sessions"
  hash_key     = "id"
  billing_mode = "PAY_PER_REQUEST"

  attribute {
    name = "id"
    type = "B"
  }

  on_demand_throughput {
    max_read_request_units  = var.on ? 100 : 200
    max_write_request_units = 50
  }

  server_side_encryption {
    enabled     = true
    kms_key_arn = "arn:aws:kms:us-east-1:111122223333:key/sessions"
  }
}
