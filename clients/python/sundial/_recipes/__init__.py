"""The logic of the jobs that both clients build on `_core` (sections 13 to 17 of the client specification).

cache, cache_changes       a local copy of a key range, and its notifications
registration               a key that exists while the program runs
service                    the background tasks of a cache or a registration, and how they end
leader                     campaigns for a lock
update, update_attempt     a read-modify-write that is retried after conflicts
scope, typed               the prefix and the codec of a namespace, and its results
"""
