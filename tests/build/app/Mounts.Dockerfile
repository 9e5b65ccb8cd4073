FROM company/base
RUN --mount=source=Cargo.toml,target=Cargo.toml --mount=source=Cargo.lock,target=Cargo.lock cargo fetch
EXPOSE $PORT
STOPSIGNAL $SIGNAL
