openapi: 3.1.0
info:
  title: Sundial
  version: "1"
  description: |
    The HTTP API of the Sundial key-value store, served by `kv_server --http=PORT --http-data`. See docs/guides/http.md.

    Keys, values and names can contain any bytes. In a URL they are percent-encoded, but slashes need no encoding.
    In JSON, a field such as `key` holds UTF-8 text. Other data is hex-encoded in a field with the suffix `Hex`, such
    as `keyHex`.

    Every GET route also accepts HEAD. Unknown request parameters and fields are rejected. A field that is null counts
    as absent. Later versions may add fields to responses.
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
            description: "Returns JSON with the size, revisions, time, author and lease instead of the raw value.",
            schema: { type: boolean },
          }
        - name: values
          in: query
          description: With metadata, false omits the value.
          schema: { type: boolean, default: true }
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/serializable"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
      responses:
        "200":
          description: The raw value, or its metadata.
          headers:
            ETag: { $ref: "#/components/headers/ETag" }
            Sundial-Revision:
              description: >-
                The store's revision at which the key was read. Watch from the next revision to see every later change.
                Responses with status 304 and 404 also have this header.
              schema: { type: integer }
          content:
            application/octet-stream: { schema: { type: string, format: binary } }
            application/json: { schema: { $ref: "#/components/schemas/Pair" } }
        "304": { description: The key's revision matches If-None-Match. }
        default: { $ref: "#/components/responses/Problem" }
    put:
      operationId: put
      summary: Set a value
      description: Without ttlMs, lease or keepTtl, the put removes any previous expiry from the key.
      parameters:
        - {
            name: ttlMs,
            in: query,
            description: Makes the key expire after this many milliseconds.,
            schema: { $ref: "#/components/schemas/Ttl" },
          }
        - {
            name: lease,
            in: query,
            description: Attaches the key to this lease. The key is deleted when the lease expires or is revoked.,
            schema: { $ref: "#/components/schemas/LeaseId" },
          }
        - {
            name: keepTtl,
            in: query,
            description: "Keeps the key's expiry. A missing key is not created: the status is 409, or 412 if the request has a precondition.",
            schema: { type: boolean },
          }
        - name: type
          in: query
          description: The value's type in its document. The status is 400 if the value cannot have it.
          schema: { $ref: "#/components/schemas/ValueType" }
        - name: typeAt
          in: query
          description: Gives the key the type and the place in its document that it had at this revision.
          schema: { type: integer, minimum: 1 }
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        description: The value, up to 1 MiB. Any Content-Type is accepted, and it is not stored.
        content: { application/octet-stream: { schema: { type: string, format: binary } } }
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
        - $ref: "#/components/parameters/withLocks"
        - $ref: "#/components/parameters/withoutLocks"
        - $ref: "#/components/parameters/withoutMarks"
        - {
            name: separator,
            in: query,
            description: "A single byte, such as /, that groups keys into levels like directories.",
            schema: { type: string },
          }
        - { name: values, in: query, schema: { type: boolean, default: false } }
        - {
            name: stamps,
            in: query,
            description: Adds the time and author of each key.,
            schema: { type: boolean },
          }
        - { name: reverse, in: query, schema: { type: boolean } }
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/cursor"
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/serializable"
      responses:
        "200":
          description: >-
            One page of keys. All pages are read at the revision of the first page. Any page may be short or empty, so
            continue until there is no cursor.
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
  /search:
    get:
      operationId: search
      summary: Find keys by a part of their name
      description: >-
        Skips the keys that the caller may not read. A search is not a snapshot. A key that exists throughout the search
        is returned once, and a key that is created or deleted during the search may or may not be returned.
      parameters:
        - name: contains
          in: query
          description: The text to find, in any letter case and Unicode normalization form. If it is not UTF-8, its bytes must match exactly.
          schema: { type: string }
        - $ref: "#/components/parameters/prefix"
        - $ref: "#/components/parameters/withLocks"
        - $ref: "#/components/parameters/withoutLocks"
        - $ref: "#/components/parameters/withoutMarks"
        - name: separator
          in: query
          description: A single byte that groups keys into levels. The search then examines a level's name instead of its keys.
          schema: { type: string }
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/cursor"
      responses:
        "200":
          description: The next matches, in byte order. Any page may be empty, so continue until there is no cursor.
          content:
            application/json:
              schema:
                type: object
                required: [entries, examined]
                properties:
                  entries:
                    type: array
                    items:
                      type: object
                      properties:
                        key: { type: string }
                        keyHex: { $ref: "#/components/schemas/Hex" }
                        level: { type: string }
                        levelHex: { $ref: "#/components/schemas/Hex" }
                  examined: { type: integer, description: The number of names that this request examined. }
                  cursor: { $ref: "#/components/schemas/Cursor" }
        default: { $ref: "#/components/responses/Problem" }
  /history/{key}:
    get:
      operationId: history
      summary: List the changes of a key, newest first
      parameters:
        - { name: values, in: query, schema: { type: boolean, default: true } }
        - $ref: "#/components/parameters/pathKey"
        - $ref: "#/components/parameters/queryKey"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/serializable"
      responses:
        "200":
          description: One page of changes, including deletions, each with its time and author.
          content:
            application/json:
              schema:
                type: object
                required: [changes, cutOff]
                properties:
                  changes: { $ref: "#/components/schemas/Changes" }
                  next:
                    {
                      type: integer,
                      description: The revision to request next. Present only if there are older changes.,
                    }
                  cutOff: { type: boolean, description: True if older changes may have been compacted. }
        default: { $ref: "#/components/responses/Problem" }
  /types/{key}:
    parameters:
      - $ref: "#/components/parameters/pathKey"
      - $ref: "#/components/parameters/queryKey"
    get:
      operationId: getType
      summary: Show the type that a key has in its document
      parameters:
        - $ref: "#/components/parameters/revision"
      responses:
        "200":
          description: The facts about the key, which need not exist.
          content:
            application/json:
              schema:
                type: object
                required: [hasMarks, holdsMarks]
                properties:
                  type:
                    $ref: "#/components/schemas/ValueType"
                    description: Absent if the key does not exist, or if its value is not text.
                  hasMarks:
                    { type: boolean, description: Whether the key's directory or one above it records types. }
                  holdsMarks: { type: boolean, description: Whether the key itself records types. }
                  conflict:
                    $ref: "#/components/schemas/UndoKey"
                    description: If the key does not exist, a key beside which it would be both a value and a map.
        default: { $ref: "#/components/responses/Problem" }
  /documents/{prefix}:
    parameters:
      - $ref: "#/components/parameters/pathPrefix"
      - $ref: "#/components/parameters/queryPrefix"
      - $ref: "#/components/parameters/readableOnly"
      - name: format
        in: query
        description: An alternative to the header Accept or Content-Type.
        schema: { enum: [json, yaml] }
      - $ref: "#/components/parameters/ifMatch"
      - $ref: "#/components/parameters/ifNoneMatch"
    get:
      operationId: getDocument
      summary: Read the keys under a prefix as one document
      description: The status is 404 if the prefix has no values, and 409 if its keys form no document.
      parameters:
        - name: metadata
          in: query
          description: Returns JSON with `revision`, `etag` and `settings`, a list of each `key` with its `value` and `type`.
          schema: { type: boolean }
        - name: waitMs
          in: query
          description: Waits this long for a change before it responds with status 304, 404 or 409.
          schema: { type: integer, minimum: 0, maximum: 60000, default: 0 }
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/serializable"
      responses:
        "200":
          description: The document. The default format is JSON.
          headers:
            ETag:
              {
                description: It changes with any key of the document. Both formats have the same.,
                schema: { type: string },
              }
          content:
            application/json: { schema: { type: object } }
            application/yaml: { schema: { type: string } }
        "304": { description: The document matches If-None-Match. }
        default: { $ref: "#/components/responses/Problem" }
    put:
      operationId: putDocument
      summary: Replace a document
      description: Writes the values that differ and deletes the other keys, in one transaction. Keys with a lease stay.
      parameters:
        - name: base
          in: query
          description: >-
            The Sundial-Revision of the document that was edited. Only the settings that differ from it are changed. If another
            client has changed one of them too, the status is 409, unless the request has If-Match.
          schema: { type: integer, minimum: 0 }
        - $ref: "#/components/parameters/dryRun"
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        required: true
        description: A map of up to 512 KiB and 5,000 values. With the type application/yaml, it is YAML.
        content:
          application/json: { schema: { type: object } }
      responses:
        "200": { $ref: "#/components/responses/DocumentChange" }
        default: { $ref: "#/components/responses/Problem" }
  /rollback/{prefix}:
    post:
      operationId: rollBack
      summary: Return a document to an earlier revision
      description: Runs as one transaction. Keys that have or had a lease are skipped.
      parameters:
        - $ref: "#/components/parameters/pathPrefix"
        - $ref: "#/components/parameters/queryPrefix"
        - name: to
          in: query
          required: true
          schema: { oneOf: [{ type: integer, minimum: 0 }, { $ref: "#/components/schemas/Timestamp" }] }
        - $ref: "#/components/parameters/readableOnly"
        - $ref: "#/components/parameters/dryRun"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
        - $ref: "#/components/parameters/idempotencyKey"
      responses:
        "200": { $ref: "#/components/responses/DocumentChange" }
        default: { $ref: "#/components/responses/Problem" }
  /log:
    get:
      operationId: log
      summary: List the revisions that changed some keys, newest first
      description: >-
        Leaves out the keys that the caller may not read. If the cluster records no times and authors, a request with
        since, until or user fails with the code NO_STAMPS.
      parameters:
        - { name: key, in: query, description: Selects only this key., schema: { type: string } }
        - $ref: "#/components/parameters/prefix"
        - name: since
          in: query
          description: Selects the changes at or after this revision or time.
          schema: { $ref: "#/components/schemas/RevisionOrTime" }
        - name: until
          in: query
          description: Selects the changes up to this revision, or to the end of this day, minute or second.
          schema: { $ref: "#/components/schemas/RevisionOrTime" }
        - {
            name: user,
            in: query,
            description: "Selects the changes of this author, given as NAME or user:NAME.",
            schema: { type: string },
          }
        - name: revision
          in: query
          description: The newest revision to report. To continue, pass the previous page's `next`.
          schema: { $ref: "#/components/schemas/RevisionOrTime" }
        - name: after
          in: query
          description: Leaves out this revision and all earlier ones.
          schema: { oneOf: [{ type: integer, minimum: 0 }, { $ref: "#/components/schemas/TimeOrAge" }] }
        - name: values
          in: query
          description: Includes the new and the previous value of each change.
          schema: { type: boolean, default: false }
        - {
            name: withLocks,
            in: query,
            description: Includes the entries of locks.,
            schema: { type: boolean },
          }
        - $ref: "#/components/parameters/withoutMarks"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/serializable"
      responses:
        "200":
          description: One page of revisions. Any page may be short or empty, so continue until there is no `next`.
          content:
            application/json:
              schema:
                type: object
                required: [revision, entries, cutOff]
                properties:
                  revision:
                    type: integer
                    description: The revision at which this page starts. To poll for newer changes, pass it as `after`.
                  entries: { type: array, items: { $ref: "#/components/schemas/LogEntry" } }
                  next: { type: integer, description: The revision to request next. Absent on the last page. }
                  cutOff:
                    type: boolean
                    description: True if older matches may have been compacted, or have no recorded time and author.
        default: { $ref: "#/components/responses/Problem" }
  /undo:
    parameters:
      - name: revision
        in: query
        required: true
        description: The revision to reverse. A time must cover exactly one revision under the prefix.
        schema: { oneOf: [{ type: integer, minimum: 1 }, { $ref: "#/components/schemas/Timestamp" }] }
      - $ref: "#/components/parameters/prefix"
      - $ref: "#/components/parameters/readableOnly"
    get:
      operationId: previewUndo
      summary: Show what undoing a revision would change
      responses:
        "200": { $ref: "#/components/responses/Undo" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: undo
      summary: Reverse the changes of one revision
      description: >-
        Runs as one transaction, and needs permission to read every key under the prefix, or the whole store without
        a prefix, unless `readableOnly` is set. If one of the revision's keys has changed again to another than its
        earlier value, the status is 409 and nothing is written. Lock entries and keys with a lease are skipped. If no key
        is left to undo, the status is 409 too.
      parameters:
        - name: planId
          in: query
          description: The `planId` of a preview. If the undo would now change other keys, the status is 409.
          schema: { type: string }
        - $ref: "#/components/parameters/idempotencyKey"
      responses:
        "200": { $ref: "#/components/responses/Undo" }
        default: { $ref: "#/components/responses/Problem" }
  /txn:
    post:
      operationId: transact
      summary: Run an atomic transaction
      description: >-
        If a condition fails and there is no `else` branch, the status is 409 and `failed` has the index of that
        condition.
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
                  succeeded: { type: boolean, description: "True if `then` ran, and false if `else` ran." }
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
        - $ref: "#/components/parameters/withLocks"
        - $ref: "#/components/parameters/withoutLocks"
        - $ref: "#/components/parameters/from"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/watchedValues"
        - { name: waitMs, in: query, schema: { type: integer, minimum: 0, maximum: 60000, default: 30000 } }
      responses:
        "200":
          description: The changes of one or more complete revisions. The list is empty if the wait timed out.
          content:
            application/json:
              schema:
                type: object
                required: [changes, position]
                properties:
                  changes: { $ref: "#/components/schemas/Changes" }
                  position: { type: string, description: Pass this as `after` in the next request. }
        default: { $ref: "#/components/responses/Problem" }
  /events:
    get:
      operationId: events
      summary: Follow changes as server-sent events
      parameters:
        - $ref: "#/components/parameters/watchedKey"
        - $ref: "#/components/parameters/prefix"
        - $ref: "#/components/parameters/withLocks"
        - $ref: "#/components/parameters/withoutLocks"
        - $ref: "#/components/parameters/from"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/watchedValues"
        - { name: state, in: query, description: Sends the current pairs first., schema: { type: boolean } }
        - {
            name: Last-Event-ID,
            in: header,
            description: A position to resume after. It takes precedence over `after` and `from`.,
            schema: { type: string },
          }
      responses:
        "200":
          description: |
            The stream has `state` events if requested, then one `ready` event, then a `changes` event for each
            revision. The data of each event is `{"revision": …, "changes": […]}`, and its id is a position to resume
            after. A `problem` event ends the stream. If the request has `Accept: text/event-stream`, a temporary failure
            to start is also a `problem` event instead of status 503, so that an EventSource reconnects.
          content: { text/event-stream: { schema: { type: string } } }
        default: { $ref: "#/components/responses/Problem" }
  /leases:
    get:
      operationId: listLeases
      summary: List leases
      description: Requires the admin permission.
      parameters:
        - $ref: "#/components/parameters/cursor"
      responses:
        "200":
          description: One page of leases. The internal leases of locks are not listed.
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
    get:
      operationId: getLease
      summary: Show a lease and list its keys
      description: Requires the permissions to renew the lease. Status 410 means that the lease does not exist.
      parameters:
        - $ref: "#/components/parameters/cursor"
      responses:
        "200":
          description: The lease, and one page of the keys that the caller may read.
          content:
            application/json:
              schema:
                type: object
                required: [id, ttlMs, leftMs, keys, hidden, entries]
                properties:
                  id: { $ref: "#/components/schemas/LeaseId" }
                  ttlMs: { type: integer }
                  leftMs: { type: integer }
                  keys: { type: integer, description: The number of all keys of the lease. }
                  hidden: { type: integer, description: How many of them the caller may not read. }
                  entries:
                    type: array
                    items:
                      type: object
                      properties: { key: { type: string }, keyHex: { $ref: "#/components/schemas/Hex" } }
                  cursor: { $ref: "#/components/schemas/Cursor" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: renewLease
      summary: Renew a lease
      responses:
        "200": { $ref: "#/components/responses/Lease" }
        default: { $ref: "#/components/responses/Problem" }
    delete:
      operationId: revokeLease
      summary: Revoke a lease and delete its keys
      description: If another user has granted the lease, this needs permission to write all its keys.
      parameters:
        - $ref: "#/components/parameters/idempotencyKey"
      responses:
        "200":
          description: The number of deleted keys. The request also succeeds if the lease no longer exists.
          content:
            application/json:
              { schema: { type: object, required: [deleted], properties: { deleted: { type: integer } } } }
        default: { $ref: "#/components/responses/Problem" }
  /locks:
    get:
      operationId: listLocks
      summary: Find the locks that are held
      description: Each request returns up to 100 locks. Values larger than 256 bytes are omitted.
      parameters:
        - $ref: "#/components/parameters/prefix"
        - name: start
          in: query
          description: In place of a prefix, the first key of a range. A lock is listed if its whole queue is in the range.
          schema: { type: string }
        - name: end
          in: query
          description: The first key after that range. Without it, the range includes all later keys.
          schema: { type: string }
        - $ref: "#/components/parameters/cursor"
      responses:
        "200":
          description: One page of locks. Any page may be empty, so continue until there is no cursor.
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
      summary: Show the holders of a lock and its waiters
      responses:
        "200":
          description: The lock's queue, which is empty if the lock is free.
          content: { application/json: { schema: { $ref: "#/components/schemas/Lock" } } }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: lock
      summary: Acquire a lock
      description: >-
        If another client still holds the lock after waitMs, the status is 409.
      parameters:
        - name: entry
          in: query
          schema: { type: string, pattern: "^00[0-9a-f]{14}$" }
          description: >-
            Continues a wait that began with keepPlace. Pass the last 16 characters of the entry's url, as
            waitUrl does. The request renews the entry, and waits for up to 20 seconds or half of the TTL.
            Its body is ignored, and it is safe to repeat. Status 410 means that the entry is lost.
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                ttlMs: { $ref: "#/components/schemas/Ttl", default: 10000 }
                waitMs: { type: integer, minimum: 0, maximum: 60000, default: 0 }
                keepPlace:
                  type: boolean
                  description: >-
                    Use this instead of waitMs for a wait of any length. If the lock is taken, the status is
                    202, and the caller stays in the queue for as long as it keeps posting to waitUrl.
                limit:
                  type: integer
                  minimum: 1
                  maximum: 256
                  default: 1
                  description: >-
                    How many clients can hold the lock at once. The lowest limit among the holders applies.
                    A request that does not wait gets 400 while the lock is in use with another limit.
                value: { type: string, description: A description of the holder that other clients can read. }
                valueHex: { $ref: "#/components/schemas/Hex" }
      responses:
        "201": { $ref: "#/components/responses/Place" }
        "202":
          description: The caller is in the queue, and does not hold the lock. Only with keepPlace or entry.
          content: { application/json: { schema: { $ref: "#/components/schemas/Place" } } }
        default: { $ref: "#/components/responses/Problem" }
  /places/{place}:
    parameters:
      - { name: place, in: path, required: true, schema: { type: string } }
    post:
      operationId: renewLock
      summary: Renew a lock
      description: Status 410 means that the lock is lost.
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
      summary: Show the caller's identity and permissions
      responses:
        "200":
          description: The same object that `kv_client whoami --output json` prints.
          content:
            application/json:
              schema:
                type: object
                required: [names, unrestricted, rights]
                properties:
                  names: { type: array, items: { type: string } }
                  user: { type: string, description: "The full URI, if `names` has its short form." }
                  unrestricted:
                    { type: boolean, description: True if no permissions have been configured yet. }
                  rights: { type: array, items: { type: object } }
        default: { $ref: "#/components/responses/Problem" }
  /openapi.yaml:
    get:
      operationId: openapi
      summary: This file
      responses:
        "200": { description: This file., content: { application/yaml: { schema: { type: string } } } }
        default: { $ref: "#/components/responses/Problem" }
components:
  securitySchemes:
    certificate: { type: mutualTLS, description: Required if the server runs with --certs. }
  headers:
    ETag: { description: "The revision of the key's last change, in quotes.", schema: { type: string } }
  parameters:
    pathKey: { name: key, in: path, required: true, description: 1 to 4096 bytes., schema: { type: string } }
    queryKey:
      {
        name: key,
        in: query,
        description: "An alternative to the key in the path, for clients that remove `..` from paths.",
        schema: { type: string },
      }
    pathPrefix:
      name: prefix
      in: path
      required: true
      description: "It ends with a separator, as in shop/."
      schema: { type: string }
    queryPrefix:
      {
        name: prefix,
        in: query,
        description: An alternative to the prefix in the path.,
        schema: { type: string },
      }
    readableOnly:
      name: readableOnly
      in: query
      description: Leaves out the keys that the caller may not read, instead of failing.
      schema: { type: boolean, default: false }
    dryRun:
      {
        name: dryRun,
        in: query,
        description: Returns the changes without making them.,
        schema: { type: boolean },
      }
    withoutMarks:
      name: withoutMarks
      in: query
      description: >-
        Leaves out the keys that record the types of a document. In the log, a revision that changed only such keys has
        changes of the kind `retype`.
      schema: { type: boolean }
    watchedKey: { name: key, in: query, description: Watches only this key., schema: { type: string } }
    watchedValues: { name: values, in: query, schema: { type: boolean, default: true } }
    prefix:
      { name: prefix, in: query, description: Selects the keys with this prefix., schema: { type: string } }
    withLocks:
      name: withLocks
      in: query
      description: Includes the entries of locks. By default, they are left out, and so are levels that contain nothing else.
      schema: { type: boolean }
    withoutLocks:
      name: withoutLocks
      in: query
      description: Leaves out the entries of locks, which is the default. Cannot be combined with withLocks.
      schema: { type: boolean }
    limit: { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 1000 } }
    cursor:
      {
        name: cursor,
        in: query,
        description: The cursor from the previous page. Keep the other parameters unchanged.,
        schema: { type: string },
      }
    revision:
      {
        name: revision,
        in: query,
        description: Reads the store as it was at this revision or time.,
        schema: { $ref: "#/components/schemas/RevisionOrTime" },
      }
    serializable:
      {
        name: serializable,
        in: query,
        description: "Reads one server's own data. This works without a quorum, but the result may be stale.",
        schema: { type: boolean },
      }
    from:
      {
        name: from,
        in: query,
        description: "The first revision to report, or the time of the first change. The default is the next revision.",
        schema: { $ref: "#/components/schemas/RevisionOrTime" },
      }
    after:
      {
        name: after,
        in: query,
        description: Resumes after a position returned by any server of the cluster. Use it instead of `from`.,
        schema: { type: string },
      }
    ifMatch:
      {
        name: If-Match,
        in: header,
        description: "Requires that the key or the document has one of these ETags. With *, it must exist.",
        schema: { type: string },
      }
    ifNoneMatch:
      {
        name: If-None-Match,
        in: header,
        description: "Requires that the key or the document has none of these ETags. With *, it must not exist.",
        schema: { type: string },
      }
    idempotencyKey:
      name: Idempotency-Key
      in: header
      description: >-
        Makes retries safe. For 5 minutes, identical requests with the same Idempotency-Key are applied only once,
        even if they reach different servers.
      schema: { type: string, minLength: 1, maxLength: 256 }
  responses:
    Written:
      description: The write is on disk on a majority of the servers. Status 201 means that the key is new.
      content:
        application/json:
          schema: { $ref: "#/components/schemas/Written" }
    Lease:
      description: The lease. Renew it after a third of its TTL.
      content: { application/json: { schema: { $ref: "#/components/schemas/Lease" } } }
    Place:
      description: The caller's entry (place) in the queue of a lock.
      content:
        application/json:
          schema: { $ref: "#/components/schemas/Place" }
    Undo:
      description: The keys of the undo.
      content: { application/json: { schema: { $ref: "#/components/schemas/Undo" } } }
    DocumentChange:
      description: The changes of a document. If there are none, nothing is written.
      content:
        application/json:
          schema:
            type: object
            required: [changes, skipped]
            properties:
              revision: { type: integer, description: A revision that has the result. Absent in a dry run. }
              etag:
                {
                  type: string,
                  description: "In a dry run, the value of If-Match that applies exactly these changes.",
                }
              changes: { type: array, items: { $ref: "#/components/schemas/SettingChange" } }
              conflicts:
                type: array
                description: With `base`, the keys at which the change overwrites that of another client.
                items: { $ref: "#/components/schemas/UndoKey" }
              skipped: { type: array, items: { $ref: "#/components/schemas/UndoKey" } }
    Problem:
      description: An error in the format of RFC 9457. No key was changed, unless the code is UNCERTAIN.
      content:
        application/problem+json:
          schema: { $ref: "#/components/schemas/Problem" }
  schemas:
    Written: { type: object, required: [revision], properties: { revision: { type: integer } } }
    Place:
      type: object
      required: [ticket, held, validMs, url]
      properties:
        ticket:
          {
            type: integer,
            description: The fencing token. It is greater than the token of every earlier holder.,
          }
        held: { type: boolean }
        validMs:
          {
            type: integer,
            description: The lock is held for at least this many milliseconds after the server sent the response.,
          }
        elapsedMs:
          type: integer
          description: >-
            The time that the server spent on the request. On the client's clock, the lock is held for at least
            elapsedMs + validMs after the request was sent.
        place: { type: string, description: The key that exists as long as the lock is held. }
        placeHex: { $ref: "#/components/schemas/Hex" }
        url:
          {
            type: string,
            description: "POST to this URL to renew the lock, and DELETE it to release the lock.",
          }
        waitUrl:
          { type: string, description: POST to this URL to keep waiting. Present only with status 202. }
    Problem:
      type: object
      required: [title, status, code, detail]
      properties:
        title: { type: string }
        status: { type: integer, minimum: 400, maximum: 599 }
        code:
          { type: string, description: "A stable error code, such as NOT_FOUND, as in the client libraries." }
        detail: { type: string, description: A human-readable message. Its wording may change. }
        leftover:
          type: string
          description: The URL of a lease or of a lock's queue entry that the request may have left in the store.
        failed: { type: array, items: { type: integer } }
        line: { type: integer, description: The line of a document's error. }
        command: { type: string, description: A command that does what is too large for one request. }
        key: { type: string, description: The key that prevents an undo or a document's request. }
        keyHex: { $ref: "#/components/schemas/Hex" }
        skipped:
          type: array
          description: The keys of an undo that has skipped all of them.
          items: { $ref: "#/components/schemas/UndoKey" }
        candidates:
          type: array
          description: The nearest revisions, newest first, if the time of an undo does not name exactly one.
          items:
            type: object
            required: [revision, time, author, isExpiry, url]
            properties:
              revision: { type: integer }
              time: { $ref: "#/components/schemas/ChangeTime" }
              author: { $ref: "#/components/schemas/Author" }
              isExpiry: { $ref: "#/components/schemas/IsExpiry" }
              key: { type: string, description: One of the selected keys that this revision changed. }
              keyHex: { $ref: "#/components/schemas/Hex" }
              url: { type: string, description: The URL that undoes this revision. }
        moreCandidates:
          type: boolean
          description: Whether the period of an undo has older revisions than those in `candidates`.
        logUrl: { type: string, description: The URL of the log that lists all candidates of an undo. }
    Timestamp:
      type: string
      description: >-
        A time in the format of RFC 3339, such as 2026-12-28T09:00:00Z. Without its seconds or its time of day, it covers a
        minute or a day.
    TimeOrAge:
      type: string
      description: >-
        A time in the format of RFC 3339, or an age with the units ms, s, m, h, d and w, such as 10m. An age counts back from the
        clock of the server that receives the request.
    RevisionOrTime: { oneOf: [{ type: integer, minimum: 1 }, { $ref: "#/components/schemas/TimeOrAge" }] }
    ChangeTime:
      type: [string, "null"]
      description: "The time of the change, in UTC and in the format of RFC 3339. It is null if it is unknown."
    Author:
      type: [string, "null"]
      description: "The user of the writer's client certificate. It is null if the author is unknown, and for an expiry."
    IsExpiry: { type: boolean, description: True if the key was deleted because its lease expired. }
    LogEntry:
      type: object
      required: [revision, time, author, isExpiry, changes]
      properties:
        revision: { type: integer }
        time: { $ref: "#/components/schemas/ChangeTime" }
        author: { $ref: "#/components/schemas/Author" }
        isExpiry: { $ref: "#/components/schemas/IsExpiry" }
        changes: { $ref: "#/components/schemas/Changes" }
    UndoKey:
      type: object
      properties:
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        reason:
          type: string
          description: >-
            Why a key is skipped. It is `lock` for a lock entry, `lease` if the old or the new value has a lease, and
            `unknownExpiry` if the stored history does not show whether it had one.
    Undo:
      type: object
      required: [restored, deleted, skipped, otherKeys, mayHaveHiddenKeys]
      properties:
        revision: { type: integer, description: The revision of the undo. Absent in a preview. }
        planId:
          { type: string, description: Identifies the changes of a preview. Absent in the result of an undo. }
        restored: { type: array, items: { $ref: "#/components/schemas/UndoKey" } }
        deleted: { type: array, items: { $ref: "#/components/schemas/UndoKey" } }
        skipped: { type: array, items: { $ref: "#/components/schemas/UndoKey" } }
        otherKeys:
          type: integer
          description: The number of readable keys outside the prefix that the revision also changed.
        mayHaveHiddenKeys:
          type: boolean
          description: True if the caller may not read some keys, which the revision may have changed too.
    ValueType:
      { enum: [string, number, boolean, "null", json], description: The type json is a list or an object. }
    SettingChange:
      type: object
      required: [kind, previous]
      properties:
        kind: { enum: [put, delete] }
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        type: { $ref: "#/components/schemas/ValueType" }
        previous:
          type: [object, "null"]
          description: It is null for a new key.
          properties:
            value: { type: string }
            valueHex: { $ref: "#/components/schemas/Hex" }
            type: { $ref: "#/components/schemas/ValueType" }
    PreviousValue:
      type: object
      required: [modRevision]
      properties:
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        modRevision: { type: integer }
    Hex: { type: string, pattern: "^[0-9a-fA-F]*$" }
    Ttl: { type: integer, minimum: 2000, maximum: 2592000000 }
    LeaseId: { type: string, pattern: "^[0-9a-f]{16}$" }
    Cursor: { type: string, description: The position of the next page. Absent on the last page. }
    Lease:
      type: object
      required: [ttlMs]
      properties:
        id:
          {
            $ref: "#/components/schemas/LeaseId",
            description: "The lease id. In a key's metadata, only administrators receive it.",
          }
        ttlMs: { type: integer }
        leftMs: { type: integer }
        keys: { type: integer }
    Pair:
      type: object
      required: [modRevision]
      properties:
        kind:
          {
            enum: [state, put, delete, retype],
            description: The kind of change. A deletion has no value and no revisions other than modRevision.,
          }
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        createRevision: { type: integer }
        modRevision: { type: integer }
        keyVersion: { type: integer }
        size: { type: integer, description: The size of the value in bytes. Present in lists and metadata. }
        lease: { $ref: "#/components/schemas/Lease" }
        isLock:
          type: boolean
          description: In lists and metadata, true if the key is the entry of a lock's holder or waiter. Otherwise absent.
        isExpiryUnknown:
          type: boolean
          description: Set if an earlier value may have had a lease, which release 0.3.0 and earlier did not record.
        time: { $ref: "#/components/schemas/ChangeTime" }
        author: { $ref: "#/components/schemas/Author" }
        isExpiry: { $ref: "#/components/schemas/IsExpiry" }
        previous:
          description: >-
            In a log with values, the value that the change replaced. It is null for a new key, and if it did not fit in
            the response. In that case, read the key at the previous revision.
          oneOf: [{ $ref: "#/components/schemas/PreviousValue" }, { type: "null" }]
    Changes: { type: array, items: { $ref: "#/components/schemas/Pair" } }
    Lock:
      type: object
      required: [queue, more]
      properties:
        name: { type: string }
        nameHex: { $ref: "#/components/schemas/Hex" }
        limit:
          { type: integer, description: The lowest limit among the holders. Present only if it is above 1. }
        more: { type: boolean, description: True if the queue has more entries than were returned. }
        queue:
          type: array
          description: >-
            The holders, followed by the waiters. Without a limit, the first entry holds the lock. The time and the
            author show when an entry joined the queue, and for which user.
          items:
            type: object
            required: [ticket, leftMs]
            properties:
              {
                ticket: { type: integer },
                held: { type: boolean, description: Present only if the lock has a limit. },
                leftMs: { type: integer },
                time: { $ref: "#/components/schemas/ChangeTime" },
                author: { $ref: "#/components/schemas/Author" },
                value: { type: string },
                valueHex: { $ref: "#/components/schemas/Hex" },
              }
    Condition:
      type: object
      description: A key or a prefix, with exactly one property to test.
      properties:
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        prefix: { type: string, description: Can be tested with exists or unchangedSince. }
        prefixHex: { $ref: "#/components/schemas/Hex" }
        exists: { type: boolean }
        revision:
          {
            type: integer,
            description: "The key must have last changed at this revision. With 0, it must not exist.",
          }
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        notValue: { type: string }
        notValueHex: { $ref: "#/components/schemas/Hex" }
        atLeast: { type: integer, description: Compares the value as a decimal integer. }
        atMost: { type: integer }
        lease: { $ref: "#/components/schemas/LeaseId" }
        unchangedSince:
          description: Requires that nothing was put or deleted after this revision or time.
          oneOf: [{ type: integer }, { $ref: "#/components/schemas/Timestamp" }]
    Operation:
      type: object
      required: [op]
      properties:
        op: { enum: [put, putNumbered, get, range, add, delete] }
        key: { type: string }
        keyHex: { $ref: "#/components/schemas/Hex" }
        prefix:
          {
            type: string,
            description: "The keys to read with range, or to remove with delete instead of a single key.",
          }
        prefixHex: { $ref: "#/components/schemas/Hex" }
        value: { type: string }
        valueHex: { $ref: "#/components/schemas/Hex" }
        lease: { $ref: "#/components/schemas/LeaseId" }
        keepTtl:
          type: boolean
          description: Keeps the key's expiry. If the key is missing, the transaction changes nothing, and the status is 409.
        withLocks:
          type: boolean
          description: >-
            Only for delete with a prefix. Also deletes the entries of locks, so their holders lose the locks, including
            the caller.
        withoutLocks:
          type: boolean
          description: Only for delete with a prefix. Keeps the entries of locks, which is the default.
        number: { type: integer, description: The amount for an add operation. The default is 1. }
        limit:
          type: integer
          minimum: 1
          description: >-
            The maximum number of pairs to read with range, or of keys to delete under a prefix (at most 1,000). In the
            result, `more` shows whether keys remain.
    Result:
      type: object
      description: The result of one operation. It is empty for a put.
      properties:
        pair: { oneOf: [{ $ref: "#/components/schemas/Pair" }, { type: "null" }] }
        pairs: { type: array, items: { $ref: "#/components/schemas/Pair" } }
        more: { type: boolean }
        number: { type: integer }
        deleted: { type: integer }
        key: { type: string, description: The key that putNumbered created. }
        keyHex: { $ref: "#/components/schemas/Hex" }
