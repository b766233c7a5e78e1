import os

bind = f"{os.environ.get('HOST', '127.0.0.1')}:{os.environ['PORT']}"
