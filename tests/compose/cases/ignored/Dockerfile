FROM busybox
COPY notes.txt /
CMD ["sleep", "9999"]
