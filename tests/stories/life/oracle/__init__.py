"""The rules that every history must keep. They do no I/O, and share no code with the product."""
