openapi: 3.1.0
info:
  title: Sundial
  version: "1"
  description: |
    The store over HTTP, on the port of `kv_server --http=PORT --http-data`. docs/http.md is the manual.

    Keys, values and names are any bytes. In a URL they are percent-encoded; a slash may stay as it is. In JSON a field
    such as `key` holds UTF-8 text, and other bytes stand in hex under the same name with `Hex` at its end. Each GET can
    also be a HEAD. Unknown parameters and fields of a request are refused. Answers may get more fields.
  license: { name: MIT, identifier: MIT }
servers:
  - url: http://localhost:9101/v1
security:
  - {}
  - certificate: []
paths:
  /keys/{key}:
    parameters:
      - $ref: "#/components/parameters/pathKey"
      - $ref: "#/components/parameters/queryKey"
    get:
      operationId: get
      summary: Read a value
      parameters:
        - {
            name: metadata,
            in: query,
            description: "JSON, with size, revisions and lease.",
            schema: { type: boolean },
          }
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/serializable"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
      responses:
        "200":
          description: The value as it is, or its metadata.
          headers: { ETag: { $ref: "#/components/headers/ETag" } }
          content:
            application/octet-stream: {}
            application/json: { schema: { $ref: "#/components/schemas/Pair" } }
        "304": { description: The key has a revision of If-None-Match. }
        default: { $ref: "#/components/responses/Problem" }
    put:
      operationId: put
      summary: Set a value
      description: Without ttlMs, lease or keepTtl the key stays, even if it was to expire.
      parameters:
        - {
            name: ttlMs,
            in: query,
            description: The key goes away after this time.,
            schema: { $ref: "#/components/schemas/Ttl" },
          }
        - {
            name: lease,
            in: query,
            description: The key goes away with this lease.,
            schema: { $ref: "#/components/schemas/LeaseId" },
          }
        - {
            name: keepTtl,
            in: query,
            description: "Keeps the key's expiry. Send `If-Match: *` too, or an expired key is created again and never expires.",
            schema: { type: boolean },
          }
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        description: The value, up to 1 MiB. Its Content-Type is not kept.
        content: { "*/*": {} }
      responses:
        "200": { $ref: "#/components/responses/Written" }
        "201": { $ref: "#/components/responses/Written" }
        default: { $ref: "#/components/responses/Problem" }
    delete:
      operationId: delete
      summary: Delete a key
      parameters:
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
        - $ref: "#/components/parameters/idempotencyKey"
      responses:
        "200": { $ref: "#/components/responses/Written" }
        default: { $ref: "#/components/responses/Problem" }
  /keys:
    get:
      operationId: list
      summary: List keys, a page at a time
      parameters:
        - $ref: "#/components/parameters/prefix"
        - {
            name: separator,
            in: query,
            description: "One byte, such as /: keys are listed by level.",
            schema: { type: string },
          }
        - { name: values, in: query, schema: { type: boolean, default: false } }
        - { name: reverse, in: query, schema: { type: boolean } }
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/cursor"
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/serializable"
      responses:
        "200":
          description: All pages are of the revision of the first. A page may be short, or empty, before the end.
          content:
            application/json:
              schema:
                type: object
                required: [revision, entries]
                properties:
                  revision: { type: integer }
                  entries:
                    type: array
                    items:
                      oneOf:
                        - $ref: "#/components/schemas/Pair"
                        - {
                            type: object,
                            minProperties: 1,
                            maxProperties: 1,
                            properties:
                              { level: { type: string }, levelHex: { $ref: "#/components/schemas/Hex" } },
                          }
                  cursor: { $ref: "#/components/schemas/Cursor" }
        default: { $ref: "#/components/responses/Problem" }
  /history/{key}:
    get:
      operationId: history
      summary: List the changes of a key, newest first
      parameters:
        - $ref: "#/components/parameters/pathKey"
        - $ref: "#/components/parameters/queryKey"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/serializable"
      responses:
        "200":
          description: Deletions are included.
          content:
            application/json:
              schema:
                type: object
                required: [changes, cutOff]
                properties:
                  changes: { $ref: "#/components/schemas/Changes" }
                  next: { type: integer, description: "Where there are more: the revision to ask for next." }
                  cutOff: { type: boolean, description: Older changes may have been compacted. }
        default: { $ref: "#/components/responses/Problem" }
  /txn:
    post:
      operationId: transact
      summary: Change several keys at once, or none
      description: Where a condition does not hold and there is no else, the answer is 409, with its index in `failed`.
      parameters:
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                if: { type: array, items: { $ref: "#/components/schemas/Condition" } }
                then: { type: array, items: { $ref: "#/components/schemas/Operation" } }
                else: { type: array, items: { $ref: "#/components/schemas/Operation" } }
      responses:
        "200":
          description: One result for each operation that ran.
          content:
            application/json:
              schema:
                type: object
                required: [succeeded, revision, results]
                properties:
                  succeeded: { type: boolean, description: "False: else ran." }
                  revision: { type: integer }
                  results: { type: array, items: { $ref: "#/components/schemas/Result" } }
        default: { $ref: "#/components/responses/Problem" }
  /watch:
    get:
      operationId: watch
      summary: Wait for changes
      parameters:
        - $ref: "#/components/parameters/watchedKey"
        - $ref: "#/components/parameters/prefix"
        - $ref: "#/components/parameters/from"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/watchedValues"
        - { name: waitMs, in: query, schema: { type: integer, minimum: 0, maximum: 60000, default: 30000 } }
      responses:
        "200":
          description: Whole revisions; none when the wait is over.
          content:
            application/json:
              schema:
                type: object
                required: [changes, position]
                properties:
                  changes: { $ref: "#/components/schemas/Changes" }
                  position: { type: string, description: For `after` of the next request. }
        default: { $ref: "#/components/responses/Problem" }
  /events:
    get:
      operationId: events
      summary: Follow changes as server-sent events
      parameters:
        - $ref: "#/components/parameters/watchedKey"
        - $ref: "#/components/parameters/prefix"
        - $ref: "#/components/parameters/from"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/watchedValues"
        - { name: state, in: query, description: Begin with the pairs that exist., schema: { type: boolean } }
        - {
            name: Last-Event-ID,
            in: header,
            description: "As `after`, and goes before it and `from`.",
            schema: { type: string },
          }
      responses:
        "200":
          description: |
            Events `state`, then one `ready`, then `changes` for each revision. The data of each is
            `{"revision": …, "changes": […]}`, and its id a position. An event `problem` ends the stream.
          content: { text/event-stream: {} }
        default: { $ref: "#/components/responses/Problem" }
  /leases:
    get:
      operationId: listLeases
      summary: List leases
      description: It takes an administrator.
      parameters:
        - $ref: "#/components/parameters/cursor"
      responses:
        "200":
          description: Without those of locks.
          content:
            application/json:
              schema:
                type: object
                required: [leases]
                properties:
                  leases: { type: array, items: { $ref: "#/components/schemas/Lease" } }
                  cursor: { $ref: "#/components/schemas/Cursor" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: grantLease
      summary: Create a lease
      parameters:
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              { type: object, required: [ttlMs], properties: { ttlMs: { $ref: "#/components/schemas/Ttl" } } }
      responses:
        "201": { $ref: "#/components/responses/Lease" }
        default: { $ref: "#/components/responses/Problem" }
  /leases/{id}:
    parameters:
      - { name: id, in: path, required: true, schema: { $ref: "#/components/schemas/LeaseId" } }
    post:
      operationId: renewLease
      summary: Restart the timer of a lease
      responses:
        "200": { $ref: "#/components/responses/Lease" }
        default: { $ref: "#/components/responses/Problem" }
    delete:
      operationId: revokeLease
      summary: End a lease, and delete its keys
      responses:
        "200":
          description: Also where it had ended before.
          content:
            application/json:
              { schema: { type: object, required: [deleted], properties: { deleted: { type: integer } } } }
        default: { $ref: "#/components/responses/Problem" }
  /locks:
    get:
      operationId: listLocks
      summary: Find the locks that are held
      description: A request looks through 50,000 keys. Values of more than 256 bytes are left out.
      parameters:
        - $ref: "#/components/parameters/prefix"
        - $ref: "#/components/parameters/cursor"
      responses:
        "200":
          description: A page may be empty before the end.
          content:
            application/json:
              schema:
                type: object
                required: [locks]
                properties:
                  locks: { type: array, items: { $ref: "#/components/schemas/Lock" } }
                  cursor: { $ref: "#/components/schemas/Cursor" }
        default: { $ref: "#/components/responses/Problem" }
  /locks/{name}:
    parameters:
      - { name: name, in: path, required: true, schema: { type: string } }
    get:
      operationId: getLock
      summary: Show the holder of a lock, and those who wait
      responses:
        "200":
          description: The queue is empty where the lock is free.
          content: { application/json: { schema: { $ref: "#/components/schemas/Lock" } } }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: lock
      summary: Take a lock
      description: Where somebody else still has it after waitMs, the answer is 409.
      parameters:
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                ttlMs: { $ref: "#/components/schemas/Ttl", default: 10000 }
                waitMs: { type: integer, minimum: 0, maximum: 60000, default: 0 }
                value: { type: string, description: What others can read about the holder. }
                valueHex: { $ref: "#/components/schemas/Hex" }
      responses:
        "201": { $ref: "#/components/responses/Place" }
        default: { $ref: "#/components/responses/Problem" }
  /places/{place}:
    parameters:
      - { name: place, in: path, required: true, schema: { type: string } }
    post:
      operationId: renewLock
      summary: Keep a lock
      description: 410 means that it is lost.
      responses:
        "200": { $ref: "#/components/responses/Place" }
        default: { $ref: "#/components/responses/Problem" }
    delete:
      operationId: unlock
      summary: Release a lock
      parameters:
        - $ref: "#/components/parameters/idempotencyKey"
      responses:
        "200": { $ref: "#/components/responses/Written" }
        default: { $ref: "#/components/responses/Problem" }
  /whoami:
    get:
      operationId: whoami
      summary: Show who calls, and with which rights
      responses:
        "200":
          description: As `kv_client whoami --output json`.
          content:
            application/json:
              schema:
                type: object
                required: [names, unrestricted, rights]
                properties:
                  names: { type: array, items: { type: string } }
                  unrestricted: { type: boolean, description: The cluster has no rights yet. }
                  rights: { type: array, items: { type: object } }
        default: { $ref: "#/components/responses/Problem" }
  /openapi.yaml:
    get:
      operationId: openapi
      summary: This file
      responses:
        "200": { description: This file., content: { application/yaml: {} } }
        default: { $ref: "#/components/responses/Problem" }
components:
  securitySchemes:
    certificate: { type: mutualTLS, description: Required by a server with --certs. }
  headers:
    ETag: { description: "The revision of the key's last change, in quotes.", schema: { type: string } }
  parameters:
    pathKey: { name: key, in: path, required: true, description: 1 to 4096 bytes., schema: { type: string } }
    queryKey:
      {
        name: key,
        in: query,
        description: "Instead of the key in the path, for clients that take `..` out of paths.",
        schema: { type: string },
      }
    watchedKey: { name: key, in: query, description: Only this key., schema: { type: string } }
    watchedValues: { name: values, in: query, schema: { type: boolean, default: true } }
    prefix:
      { name: prefix, in: query, description: Only keys that begin with this., schema: { type: string } }
    limit: { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 1000 } }
    cursor:
      {
        name: cursor,
        in: query,
        description: Of the page before; the other parameters stay the same.,
        schema: { type: string },
      }
    revision:
      {
        name: revision,
        in: query,
        description: Read the store as it was then.,
        schema: { type: integer, minimum: 1 },
      }
    serializable:
      {
        name: serializable,
        in: query,
        description: "Needs no majority, but may miss the latest writes.",
        schema: { type: boolean },
      }
    from:
      {
        name: from,
        in: query,
        description: "The first revision. Default: the next one.",
        schema: { type: integer, minimum: 1 },
      }
    after:
      {
        name: after,
        in: query,
        description: "A position that any server of the cluster has given, instead of `from`.",
        schema: { type: string },
      }
    ifMatch:
      {
        name: If-Match,
        in: header,
        description: "Revisions in quotes, or * for a key that exists.",
        schema: { type: string },
      }
    ifNoneMatch:
      {
        name: If-None-Match,
        in: header,
        description: "Revisions in quotes, or * for a key that does not exist.",
        schema: { type: string },
      }
    idempotencyKey:
      name: Idempotency-Key
      in: header
      description: For 5 minutes the same request with the same key is applied once, at whichever servers it arrives.
      schema: { type: string, minLength: 1, maxLength: 256 }
  responses:
    Written:
      description: A majority of the servers has it on disk. 201 is for a new key.
      content:
        application/json:
          { schema: { type: object, required: [revision], properties: { revision: { type: integer } } } }
    Lease:
      description: Renew it after a third of its time.
      content: { application/json: { schema: { $ref: "#/components/schemas/Lease" } } }
    Place:
      description: The caller's place in the queue of a lock.
      content:
        application/json:
          schema:
            type: object
            required: [ticket, held, validMs, url]
            properties:
              ticket: { type: integer, description: Greater than that of every earlier holder. }
              held: { type: boolean }
              validMs:
                {
                  type: integer,
                  description: "It is held at least this long after the answer left the server.",
                }
              place: { type: string, description: The key that exists as long as the lock is held. }
              placeHex: { $ref: "#/components/schemas/Hex" }
              url: { type: string, description: "POST renews it, DELETE releases it." }
    Problem:
      description: RFC 9457. Nothing was changed, unless the code is UNCERTAIN.
      content:
        application/problem+json:
          schema:
            type: object
            required: [title, status, code, detail]
            properties:
              title: { type: string }
              status: { enum: [400, 403, 404, 405, 409, 410, 412, 413, 422, 500, 503, 504, 507] }
              code: { type: string, description: "As the `code` of the library's errors, such as NOT_FOUND." }
              detail: { type: string, description: For people. }
              failed: { type: array, items: { type: integer } }
  schemas:
    Hex: { type: string, pattern: "^[0-9a-fA-F]*$" }
    Ttl: { type: integer, minimum: 2000, maximum: 2592000000 }
    LeaseId: { type: string, pattern: "^[0-9a-f]{16}$" }
    Cursor: { type: string, description: It is there as long as there are more pages. }
    Lease:
      type: object
      required: [ttlMs]
      properties:
        id:
          {
            $ref: "#/components/schemas/LeaseId",
            description: "Of a key's lease, only administrators are told it.",
          }
        ttlMs: { type: integer }
        leftMs: { type: integer }
        keys: { type: integer }
    Pair:
      type: object
      required: [modRevision]
      properties:
        kind:
          { enum: [state, put, delete], description: Of a change. A deletion has only key and modRevision. }
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        createRevision: { type: integer }
        modRevision: { type: integer }
        keyVersion: { type: integer }
        size: { type: integer, description: "Of the value, in lists and metadata." }
        lease: { $ref: "#/components/schemas/Lease" }
        isExpiryUnknown:
          type: boolean
          description: Set if an earlier value may have had a lease, which release 0.3.0 and earlier did not record.
    Changes: { type: array, items: { $ref: "#/components/schemas/Pair" } }
    Lock:
      type: object
      required: [queue, more]
      properties:
        name: { type: string }
        nameHex: { $ref: "#/components/schemas/Hex" }
        more: { type: boolean, description: The queue is longer. }
        queue:
          type: array
          description: The first one holds the lock.
          items:
            type: object
            required: [ticket, leftMs]
            properties:
              {
                ticket: { type: integer },
                leftMs: { type: integer },
                value: { type: string },
                valueHex: { $ref: "#/components/schemas/Hex" },
              }
    Condition:
      type: object
      description: A key or a prefix, and one thing that must hold of it.
      properties:
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        prefix: { type: string, description: With exists or unchangedSince. }
        prefixHex: { $ref: "#/components/schemas/Hex" }
        exists: { type: boolean }
        revision: { type: integer, description: "Of its last change; 0: there is no such key." }
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        notValue: { type: string }
        notValueHex: { $ref: "#/components/schemas/Hex" }
        atLeast: { type: integer, description: The value as a decimal number. }
        atMost: { type: integer }
        lease: { $ref: "#/components/schemas/LeaseId" }
        unchangedSince: { type: integer, description: A revision. }
    Operation:
      type: object
      required: [op]
      properties:
        op: { enum: [put, putNumbered, get, range, add, delete] }
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        prefix: { type: string, description: "For range, and for delete instead of key." }
        prefixHex: { $ref: "#/components/schemas/Hex" }
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        lease: { $ref: "#/components/schemas/LeaseId" }
        keepTtl: { type: boolean }
        number: { type: integer, default: 1, description: For add. }
        limit: { type: integer, minimum: 1, description: For range. }
    Result:
      type: object
      description: Empty for a put.
      properties:
        pair: { oneOf: [{ $ref: "#/components/schemas/Pair" }, { type: "null" }] }
        pairs: { type: array, items: { $ref: "#/components/schemas/Pair" } }
        more: { type: boolean }
        number: { type: integer }
        deleted: { type: integer }
        key: { type: string, description: Of putNumbered. }
        keyHex: { $ref: "#/components/schemas/Hex" }
