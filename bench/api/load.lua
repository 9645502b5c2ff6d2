-- Sends one request again and again, with its number in place of @number@, and prints the figures that __main__.py reads.
local path, body
local sent = 0

function init(args)
   wrk.method, path, body = args[1], args[2], args[3]
   if args[4] ~= "" then
      wrk.headers["Content-Type"] = args[4]
   end
end

function request()
   sent = sent + 1
   return wrk.format(nil, (path:gsub("@number@", sent)), nil, (body:gsub("@number@", sent)))
end

function done(summary, latency, _)
   local errors = summary.errors
   io.write(string.format("RESULT %d %d %d %d %d %d\n", summary.requests, summary.duration, latency:percentile(50),
      latency:percentile(99), latency.max, errors.connect + errors.read + errors.write + errors.status + errors.timeout))
end
