exec /usr/lib/postgresql/*/bin/psql "$DATABASE_URL" -c 'create table if not exists orders (n int)'
