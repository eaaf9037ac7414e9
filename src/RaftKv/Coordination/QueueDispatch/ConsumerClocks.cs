using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>Exchanges clock readings with a queue's other consumers, for <see cref="MajorityWallClock"/>. Not thread-safe.</summary>
/// <remarks>
/// A consumer publishes its clock only when that clock passes a due time, so an idle queue writes nothing. It reads the other clocks afterward, so
/// the consumer that completes the majority sees that majority. The last reading of a dead process looks like a slow clock until its lease expires.
/// So a consumer that is outvoted requests new readings, and ignores those who do not respond.
/// </remarks>
/// <param name="context">The store.</param>
/// <param name="keyLayout">The queue.</param>
/// <param name="ownKey">The key with this process's reading.</param>
/// <param name="isHandler">Whether the key exists while the process is busy too. Only then does the absence of peers mean anything.</param>
internal sealed class ConsumerClocks(QueueContext context, QueueKeyLayout keyLayout, ConsumerPresenceKey ownKey, bool isHandler)
{
    // A key that is older than this process may be that of its predecessor. Others get as long to respond as missing peers get to return.
    private static readonly TimeSpan PredecessorResponseTimeout = TimeSpan.FromMilliseconds(750);

    // Only the first consumers are compared, so the cost does not grow with their number.
    private static readonly RangeOptions SampleOptions = new() { Limit = 16 };

    private readonly MajorityWallClock _wallClock = new(context.TimeProvider);
    private readonly HashSet<string> _handlersSeenStarting = [];

    // When a response was first requested, by the revision of the reading that it would replace.
    private Dictionary<long, long> _requestedAtByRevision = [];
    private (DateTimeOffset DueAt, bool HasRequested)? _outvotedOn;
    private long? _firstOwnRevision;
    private bool _mustRespond;
    private bool _mustRecordPeers;

    public void OnConsumerChanged(WatchEvent change)
    {
        string? handlerId = keyLayout.HandlerPresenceKeys.FindId(change.Key.Span);
        if ((handlerId ?? keyLayout.WaitingProcessKeys.FindId(change.Key.Span)) is not { } id || id == ownKey.Id)
            return;
        _mustRespond |= change.Current is not null && ConsumerClockReading.Decode(change.Current) is { IsRequest: true };
        if (handlerId is not null && change.Current is null)
        {
            _handlersSeenStarting.Remove(handlerId);
            _wallClock.BeginWaitForPeers();
        }
        // Keys that were there before do not count, because they may be left from crashes.
        else if (isHandler && handlerId is not null && change.Current!.Version == 1 && _handlersSeenStarting.Add(handlerId))
            _mustRecordPeers |= _handlersSeenStarting.Count >= 2;
    }

    /// <summary>Registers a hosted handler, and does what the other consumers' changes call for.</summary>
    public async ValueTask MaintainAsync(TimeSpan timeToLive, long seenRevision)
    {
        bool registers = isHandler && !ownKey.Exists;
        if (registers || (_mustRespond && ownKey.Exists))
            await WriteOwnKeyAsync(timeToLive, seenRevision, isRequest: false).InPlace();
        _mustRespond = false;
        if (registers)
            _wallClock.BeginWaitForPeers();
        if (_mustRecordPeers)
        {
            KeyRange key = keyLayout.HasPeersKey;
            await context.Store.TryCommitAsync(Transaction.When(Compare.Version(key).Equal(0)).Then(Operation.Put(key.Start, default))).InPlace();
        }
        _mustRecordPeers = false;
    }

    /// <summary>Returns the time that a majority of the clocks have reached, or null while this process waits for its peers.</summary>
    /// <param name="dueItems">The items that are due by this process's clock, earliest first.</param>
    /// <param name="timeToLive">The time to live of this process's key.</param>
    /// <param name="seenRevision">A recent revision.</param>
    public async ValueTask<DateTimeOffset?> ReadAsync(DelayedItem[] dueItems, TimeSpan timeToLive, long seenRevision)
    {
        if (!ownKey.Exists || dueItems.Any(item => item.DueAt > ownKey.WrittenAt))
            await WriteOwnKeyAsync(timeToLive, seenRevision, isRequest: false).InPlace();
        long readAt = context.TimeProvider.GetTimestamp();
        TransactionResult result = await context.Store.TransactAsync(
            Transaction.Always(Operation.Range(keyLayout.ConsumersRange, SampleOptions), Operation.Range(keyLayout.HasPeersKey))).InPlace();
        KeyValue[] peers = [.. ((RangeResult)result.Results[0]).Items.Where(
            pair => ConsumerClockReading.Decode(pair) is not null && !pair.KeyText.EndsWith(ownKey.Id, StringComparison.Ordinal))];
        _requestedAtByRevision = _requestedAtByRevision.IntersectBy(peers.Select(static peer => peer.ModRevision), static entry => entry.Key)
            .ToDictionary();
        KeyValue[] voters = [.. peers.Where(peer => !IsSilent(peer, readAt))];
        bool expectsPeers = isHandler && ((RangeResult)result.Results[1]).Count > 0;
        DateTimeOffset? majorityTime = _wallClock.Read(
            [.. voters.Select(static voter => ConsumerClockReading.Decode(voter)!.Value.Time), context.Now], expectsPeers);
        if (majorityTime is not null && voters.Length == 0 && expectsPeers)
            await context.Store.TryCommitAsync(Transaction.Always(Operation.Delete(keyLayout.HasPeersKey))).InPlace();
        if (majorityTime < dueItems[0].DueAt)
            await RequestReadingsAsync(dueItems[0].DueAt, voters, timeToLive, seenRevision).InPlace();
        return majorityTime;
    }

    private bool IsSilent(KeyValue peer, long timestamp) => _requestedAtByRevision.TryGetValue(peer.ModRevision, out long requestedAt)
        && context.TimeProvider.GetElapsedTime(requestedAt, timestamp)
            >= (peer.ModRevision < _firstOwnRevision ? PredecessorResponseTimeout : MajorityWallClock.WaitForPeersTimeout);

    // The first time, the peers are normally about to publish. A request is repeated while a response is missing, because a watch can restart.
    private async ValueTask RequestReadingsAsync(DateTimeOffset dueAt, KeyValue[] voters, TimeSpan timeToLive, long seenRevision)
    {
        if (_outvotedOn?.DueAt != dueAt)
        {
            _outvotedOn = (dueAt, HasRequested: false);
            return;
        }
        if (_outvotedOn.Value.HasRequested && !voters.Any(voter => _requestedAtByRevision.ContainsKey(voter.ModRevision)))
            return;
        await WriteOwnKeyAsync(timeToLive, seenRevision, isRequest: true).InPlace();
        foreach (KeyValue voter in _outvotedOn.Value.HasRequested ? [] : voters)
            _requestedAtByRevision.TryAdd(voter.ModRevision, context.TimeProvider.GetTimestamp());
        _outvotedOn = (dueAt, HasRequested: true);
    }

    private async ValueTask WriteOwnKeyAsync(TimeSpan timeToLive, long seenRevision, bool isRequest)
    {
        await ownKey.WriteAsync(timeToLive, seenRevision, isRequest).InPlace();
        _firstOwnRevision ??= ownKey.LastWriteRevision;
    }
}
