-- Gives a chunked request a Content-Length, without which WSGI and FastCGI applications read an empty body. HAProxy's
-- HTTP mode can wait for only one buffer. So this is a TCP service between two of its HTTP proxies. Each connection has
-- a PROXY line and one request, as HAProxy has written them.
local relay = require("relay")
local spool = require("spool")

local SECRET = os.getenv("KEELSON_SECRET")
local HEAD_BYTES_MAX = 4 * 1024 * 1024
local PIECE_BYTES = 64 * 1024

local TOO_LARGE = { "413 Content Too Large", "the request's body is too large\n" }
local NO_SPACE = { "411 Length Required", "the proxy has no space to buffer this body: send it with Content-Length\n" }
local BROKEN_OFF = { "400 Bad Request", "the request's body is incomplete\n" }

--- ID of a connection → its spool.
local open = {}

-- The request -----------------------------------------------------------------------------------------------------

--- Returns the lines before the next empty one, or nil if there is none.
local function read_lines(applet)
    local lines, size = {}, 0
    while size < HEAD_BYTES_MAX do
        local line = applet:getline() or ""
        if line == "\r\n" then
            return table.concat(lines)
        elseif line == "" then
            return nil
        end
        lines[#lines + 1], size = line, size + #line
    end
end

--- This and the next function return a refusal, or nil.
local function read_chunk(applet, body, left)
    while left > 0 do
        local piece = applet:receive(math.min(left, PIECE_BYTES)) or ""
        if piece == "" then
            return BROKEN_OFF
        elseif not spool.write(body, applet, piece) then
            return NO_SPACE
        end
        left = left - #piece
    end
    applet:getline()
end

--- A request with a length has no place for trailers. nginx drops them too.
local function read_chunks(applet, body, max)
    local refusal
    while not refusal do
        local size = tonumber((applet:getline() or ""):match("^(%x+)\r\n") or "", 16)
        if not size or (size == 0 and not read_lines(applet)) then
            return BROKEN_OFF
        elseif size == 0 then
            return nil
        end
        refusal = body.size + size > max and TOO_LARGE or read_chunk(applet, body, size)
    end
    return refusal
end

--- HAProxy could lose the response if the connection closed while it is sending.
local function refuse(applet, status, text)
    applet:send(("HTTP/1.1 %s\r\ncontent-type: text/plain\r\ncontent-length: %d\r\n\r\n%s"):format(status, #text, text))
    repeat
        local dropped = applet:receive(PIECE_BYTES) or ""
    until dropped == ""
end

-- The connection --------------------------------------------------------------------------------------------------

local function forward(applet, id, body, head)
    local to_pod, piece = relay.open(applet, id), head .. "\r\n"

    spool.rewind(body)
    while piece and relay.send(to_pod, piece) do
        piece = spool.read(body)
    end
    spool.close(body, applet)

    relay.finish(to_pod)
end

local function release_all(txn, id)
    local body = open[id]
    if body then
        open[id] = nil
        spool.close(body, txn)
        relay.forget(txn, id)
    end
end

core.register_service("buffer", "tcp", function(applet)
    local head, chunked_count = (read_lines(applet) or ""):gsub("\r\ntransfer%-encoding:[^\r]*", "")
    local secret, namespace, max = head:match("\r\nx%-keelson%-to: (%x+)|([^_|]*)[^\r]*|(%d*)\r\n")
    if secret ~= SECRET then
        return
    end

    local id, body = applet.f:uuid():gsub("-", ""), spool.new(namespace)
    applet:set_var("txn.id", id)
    open[id] = body

    local refusal = chunked_count > 0 and read_chunks(applet, body, tonumber(max) or math.huge)
    if refusal then
        spool.close(body, applet)
        refuse(applet, table.unpack(refusal))
    elseif chunked_count > 0 then
        forward(applet, id, body, ("%scontent-length: %d\r\n"):format(head, body.size))
    else
        forward(applet, id, body, head)
    end
    release_all(applet, id)
end)

--- HAProxy drops the service of a broken connection without notice, but calls its filters.
local Release = { id = "release", flags = 0 }
Release.__index = Release

function Release.new()
    return setmetatable({}, Release)
end

function Release:start_analyze(_, channel)
    if not channel:is_resp() then
        filter.register_data_filter(self, channel)
    end
end

--- HAProxy suspends a service whose client has closed, and only an error then ends the connection.
function Release.tcp_payload(_, _, channel)
    if channel:input() + channel:output() == 0 and not channel:may_recv() then
        error("closed", 0)
    end
end

--- The response has no data filter, so its analysis ends before the service begins.
function Release.end_analyze(_, txn, channel)
    if not channel:is_resp() then
        release_all(txn, txn:get_var("txn.id"))
    end
end

core.register_filter("release", Release, function(release)
    return release
end)
