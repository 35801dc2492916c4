"""The parts of `sundial.oncrpc`. Nothing here imports the store's client.

Start reading at connection.py for the client, and at server.py for the server.
"""
