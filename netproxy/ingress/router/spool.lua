-- Holds one request's body until it is complete: its beginning in memory, and the rest in a file without a name.
-- A namespace may hold as many bytes as are still free. Each thread publishes its own amounts in process variables.
local M = {}

local DIRECTORY = os.getenv("KEELSON_SPOOL")
local CAPACITY = tonumber(os.getenv("KEELSON_SPOOL_BYTES"))
local FREE_BYTES = 128 * 1024 -- these need no file and no share
local STEP_BYTES = 512 * 1024
local MEMORY_WEIGHT = 16 -- in a chroot there is no place for a file
local PIECE_BYTES = 64 * 1024

local thread_count

local function variable(account, thread)
    return ("proc.spool.%d.%s"):format(thread, account)
end

local function held_by(txn, account)
    thread_count = thread_count or core.get_info().Nbthread

    local sum = 0
    for thread = 1, thread_count do
        sum = sum + (txn:get_var(variable(account, thread)) or 0)
    end
    return sum
end

--- HAProxy switches to another request after any 10 000 instructions. Its hook for that must not split an addition.
local function charge(spool, txn, bytes)
    coroutine.wrap(function() -- a new coroutine has a new count
        for _, account in ipairs({ "all", spool.account }) do
            local name = variable(account, core.thread)
            txn:set_var(name, (txn:get_var(name) or 0) + bytes)
        end
        spool.charged = spool.charged + bytes
    end)()
end

local function open_file(txn)
    local path = DIRECTORY .. "/" .. txn.f:uuid()
    local file = io.open(path, "w+b")
    if file then
        os.remove(path)
    end

    file = file or io.tmpfile()
    if file then
        file:setvbuf("no") -- so each write reports its own error
    end
    return file
end

local function grow(spool, txn)
    if spool.charged == 0 then
        spool.file = open_file(txn)
    end

    local cost = spool.file and STEP_BYTES or STEP_BYTES * MEMORY_WEIGHT
    if held_by(txn, spool.account) + cost > CAPACITY - held_by(txn, "all") - cost then
        return false
    end

    charge(spool, txn, cost)
    spool.allowed = spool.allowed + STEP_BYTES
    return true
end

---@param namespace string
function M.new(namespace)
    local account = "of." .. namespace:gsub("%W", "_")
    return { account = account, pieces = {}, taken = 0, size = 0, allowed = FREE_BYTES, charged = 0 }
end

--- Returns false if the namespace's share or the disk is full.
---@param text string
function M.write(spool, txn, text)
    assert(spool.pieces, "the spool is closed")

    spool.size = spool.size + #text
    while spool.size > spool.allowed do
        if not grow(spool, txn) then
            return false
        end
    end

    if spool.file then
        return spool.file:write(text) ~= nil
    end

    local last = spool.pieces[#spool.pieces]
    if last and #last < 1024 then -- a tiny piece would cost more memory than it is charged for
        text = table.remove(spool.pieces) .. text
    end
    table.insert(spool.pieces, text)
    return true
end

--- Ends the writing.
function M.rewind(spool)
    if spool.file then
        assert(spool.file:seek("set"))
    end
end

--- Returns the next piece, or nil at the end.
function M.read(spool)
    if spool.taken < #spool.pieces then
        spool.taken = spool.taken + 1
        return spool.pieces[spool.taken]
    elseif spool.file then
        local piece, failure = spool.file:read(PIECE_BYTES)
        assert(not failure, failure)
        return piece
    end
end

--- It may be called twice.
function M.close(spool, txn)
    if spool.file then
        spool.file:close()
    end
    spool.file, spool.pieces = nil, nil

    if spool.charged > 0 then
        charge(spool, txn, -spool.charged)
    end
end

return M
