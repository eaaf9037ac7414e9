using System.Runtime.CompilerServices;
using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>Limits the memory of all feeds of a member or a client, from when events are read until their consumers have them. Thread-safe.</summary>
/// <remarks>
/// One half is for reading ahead. Nothing waits for it: a feed that gets none continues in small chunks. The other half is for chunks that cannot be
/// small, because of one large value or revision. Feeds wait for that half, and those that need the same chunk share it. While one waits, stalled
/// consumers lose their chunks. Otherwise a few of them could block all others forever.
/// </remarks>
/// <param name="bytesMax">The size of the budget. A chunk's size is known only after it is read, so the last one read may exceed the budget.</param>
/// <param name="clock">The store's clock.</param>
internal sealed class FeedMemoryBudget(long bytesMax, TimeProvider clock)
{
    /// <summary>What each feed may hold outside the budget. It is the size of a connection's own buffer.</summary>
    public const int UnreservedBytesMax = 64 * 1024;

    private const int ClientMemoryDivisor = 16;

    // A consumer counts as stalled after StallTimeoutMin, plus one second for each ConsumerBytesPerSecondMin of its chunk.
    private const int ConsumerBytesPerSecondMin = 4 * 1024 * 1024;
    private static readonly TimeSpan StallTimeoutMin = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan StallCheckInterval = TimeSpan.FromMilliseconds(200);

    // A read that hangs, for example in a decorator, delays the other feeds only this long.
    private static readonly TimeSpan ExclusiveReadTimeMax = TimeSpan.FromSeconds(5);

    private static readonly ConditionalWeakTable<IKeyValueStore, FeedMemoryBudget> BudgetsByStore = [];

    private readonly Lock _lock = new();
    private readonly Dictionary<object, SharedChunk> _sharedChunksByKey = [];
    private readonly Dictionary<FeedBuffer, (SharedChunk Shared, long Since)> _holds = [];

    // One for each waiting feed. Only the first one looks for room and reads.
    private readonly LinkedList<TaskCompletionSource> _turns = new();
    private TaskCompletionSource? _releaseSignal;
    private long _readAheadBytes;
    private long _sharedBytes;

    public long BytesMax { get; set; } = bytesMax;

    public long BytesUsed => Volatile.Read(ref _readAheadBytes) + Volatile.Read(ref _sharedBytes);

    private bool HasSharedRoom => _sharedBytes < BytesMax / 2;

    public static FeedMemoryBudget Of(IKeyValueStore store) => BudgetsByStore.GetValue(
        StoreContext.Of(store).Origin,
        static inner => new FeedMemoryBudget(
            StoreContext.Of(inner).ResponseBytesMax ?? GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / ClientMemoryDivisor,
            StoreContext.Of(inner).Clock));

    /// <summary>Changes how much a feed holds for itself. Returns false, and changes nothing, if there is no room.</summary>
    public bool TryResizeReadAhead(ref long heldBytes, long newBytes)
    {
        long growth = ReservedPartOf(newBytes) - ReservedPartOf(heldBytes);
        if (growth != 0)
        {
            lock (_lock)
            {
                if (growth > 0 && _readAheadBytes + growth > BytesMax / 2)
                    return false;
                _readAheadBytes += growth;
            }
        }
        heldBytes = newBytes;
        return true;
    }

    /// <summary>Waits for room, and gives a feed a chunk until it calls <see cref="ReleaseShared"/> or stalls.</summary>
    /// <param name="holder">The feed. It must hold no shared chunk, or it could wait for itself.</param>
    /// <param name="key">Equal for all feeds that may use the same chunk.</param>
    /// <param name="read">Reads the chunk, unless another feed has it.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task HoldSharedAsync(FeedBuffer holder, object key, Func<Task<FeedChunk>> read, CancellationToken cancellationToken)
    {
        LinkedListNode<TaskCompletionSource> turn = new(new TaskCompletionSource());
        lock (_lock)
        {
            // A fast consumer would otherwise wait for all slow ones again before each of its chunks.
            if (holder.HasKeptPace && _turns.First is { } first)
                _turns.AddAfter(first, turn);
            else
                _turns.AddLast(turn);
            if (_turns.First == turn)
                turn.Value.SetResult();
        }
        try
        {
            await turn.Value.Task.OrCanceled(cancellationToken).ConfigureAwait(false);
            if (await TryJoinOrWaitForRoomAsync(holder, key, cancellationToken).ConfigureAwait(false))
                return;
            Task<FeedChunk> reading = read();
            if (!reading.IsCompleted)
                await InPlaceTask.WhenAny(reading, InPlaceTask.Delay(ExclusiveReadTimeMax, clock)).ConfigureAwait(false);
            if (!reading.IsCompleted)
                EndTurn(turn);
            FeedChunk chunk = await reading.ConfigureAwait(false);
            lock (_lock)
                AddHold(holder, _sharedChunksByKey.GetValueOrDefault(key) ?? new SharedChunk(key, chunk));
        }
        finally
        {
            EndTurn(turn);
        }
    }

    /// <returns>Whether the feed still had its chunk, and had not stalled.</returns>
    public bool ReleaseShared(FeedBuffer holder)
    {
        lock (_lock)
        {
            if (!_holds.Remove(holder, out (SharedChunk Shared, long Since) hold))
                return false;
            holder.Chunk = null;
            _sharedBytes -= ReservedPartOf(hold.Shared.Chunk.SendingBytes);
            if (--hold.Shared.HolderCount == 0 && _sharedChunksByKey.Remove(hold.Shared.Key))
                _sharedBytes -= hold.Shared.Chunk.Bytes;
            if (HasSharedRoom)
                Wake(Interlocked.Exchange(ref _releaseSignal, null));
            return !HasStalled(hold);
        }
    }

    private static long ReservedPartOf(long bytes) => Math.Max(0, bytes - UnreservedBytesMax);

    private async Task<bool> TryJoinOrWaitForRoomAsync(FeedBuffer holder, object key, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task released;
            lock (_lock)
            {
                if (TryJoin(holder, key))
                    return true;
                if (!HasSharedRoom)
                    TakeChunksOfStalledFeeds();
                if (HasSharedRoom)
                    return TryJoin(holder, key);
                released = (_releaseSignal = new TaskCompletionSource()).Task;
            }
            await InPlaceTask.WhenAny(released, InPlaceTask.Delay(StallCheckInterval, clock)).OrCanceled(cancellationToken).ConfigureAwait(false);
        }
    }

    private bool TryJoin(FeedBuffer holder, object key)
    {
        if (!_sharedChunksByKey.TryGetValue(key, out SharedChunk? shared) || (!HasSharedRoom && ReservedPartOf(shared.Chunk.SendingBytes) > 0))
            return false;
        AddHold(holder, shared);
        return true;
    }

    private void AddHold(FeedBuffer holder, SharedChunk shared)
    {
        if (shared.HolderCount++ == 0)
        {
            _sharedChunksByKey.Add(shared.Key, shared);
            _sharedBytes += shared.Chunk.Bytes;
        }
        _sharedBytes += ReservedPartOf(shared.Chunk.SendingBytes);
        _holds.Add(holder, (shared, clock.GetTimestamp()));
        holder.Chunk = shared.Chunk;
    }

    // Must run under the lock. After a request ends, Kestrel reuses its context, so a late abort could hit another request.
    private void TakeChunksOfStalledFeeds()
    {
        foreach ((FeedBuffer holder, (SharedChunk shared, _)) in _holds.Where(entry => HasStalled(entry.Value)).ToArray())
        {
            ReleaseShared(holder);
            // The copies of a large event are freed only with the connection.
            if (ReservedPartOf(shared.Chunk.SendingBytes) > 0)
                holder.AbortConsumer();
        }
    }

    private bool HasStalled((SharedChunk Shared, long Since) hold) =>
        clock.GetElapsedTime(hold.Since) > StallTimeoutMin + TimeSpan.FromSeconds((double)hold.Shared.Chunk.Bytes / ConsumerBytesPerSecondMin);

    private void EndTurn(LinkedListNode<TaskCompletionSource> turn)
    {
        lock (_lock)
        {
            if (turn.List is null)
                return;
            bool wasFirst = _turns.First == turn;
            _turns.Remove(turn);
            if (wasFirst)
                Wake(_turns.First?.Value);
        }
    }

    // The woken feed reads and runs its consumer, which must not happen under the lock or delay the caller.
    private void Wake(TaskCompletionSource? signal)
    {
        if (signal is not null)
            Scheduler.FromTimeProvider(clock).Post(signal.SetResult);
    }

    private sealed class SharedChunk(object key, FeedChunk chunk)
    {
        public object Key => key;

        public FeedChunk Chunk => chunk;

        public int HolderCount { get; set; }
    }
}
