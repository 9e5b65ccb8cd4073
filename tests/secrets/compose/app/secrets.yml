password: ZQcontext
