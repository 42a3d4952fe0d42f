version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
  except:
    # The names, numbers and syntax of these files are etcd's, gRPC's and Raft's: a contract, not a choice.
    - ENUM_VALUE_PREFIX
    - ENUM_VALUE_UPPER_SNAKE_CASE
    - ENUM_ZERO_VALUE_SUFFIX
    - FIELD_LOWER_SNAKE_CASE
    - MESSAGE_PASCAL_CASE
    - PACKAGE_VERSION_SUFFIX
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - SERVICE_SUFFIX
breaking:
  # Users generate code from these files, so names and locations count, and not only the encoding.
  use:
    - FILE
    - FIELD_NO_DELETE_UNLESS_NAME_RESERVED
    - FIELD_NO_DELETE_UNLESS_NUMBER_RESERVED
  except:
    # A deleted field must be reserved, and listed in test/compatibility/breaks.ts.
    - FIELD_NO_DELETE
