FROM astral/uv:python3.13-bookworm-slim
WORKDIR /app
COPY requirements.txt .
RUN uv venv -q && uv pip install -q --no-cache --compile-bytecode -r requirements.txt
ENV HOST=0.0.0.0
COPY . .
