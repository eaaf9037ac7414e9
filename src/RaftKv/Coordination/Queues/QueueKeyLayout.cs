using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The keys of one queue (docs/format.md).</summary>
/// <remarks>
/// An item is ready unless it has a claim. A claim has a consumer's lease while the item is being processed, a time to live while the item is
/// delayed, and no expiry while the item is a dead letter. Of a group, only the first item is among the items (<see cref="GroupKeyLayout"/>).
/// </remarks>
internal sealed class QueueKeyLayout
{
    /// <summary>The note that keeps an item from being delivered before the date in its ID, even if its claim has expired.</summary>
    public const string DueDateKeySuffix = ".date";

    /// <summary>The note with an item's index in its transaction (<see cref="QueuePosition"/>), unless that is 0.</summary>
    public const string IndexKeySuffix = ".index";

    /// <summary>The note with the producer's trace context.</summary>
    public const string TraceContextKeySuffix = ".trace";

    /// <summary>The note with the IDs of the handlers that cannot read an item.</summary>
    public const string UnreadableByHandlersKeySuffix = ".unreadable";

    private static readonly TimeSpan DelayMax = TimeSpan.FromDays(36_525);

    /// <exception cref="ArgumentException">The name is empty.</exception>
    public QueueKeyLayout(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        QueueName = name;
        (Items, Claims) = (new KeyFolder($"{name}/items/"), new KeyFolder($"{name}/taken/"));
        (Attempts, DeadLetters) = (new KeyFolder($"{name}/attempts/"), new KeyFolder($"{name}/dead/"));
    }

    public string QueueName { get; }

    public KeyFolder Items { get; }

    public KeyFolder Claims { get; }

    /// <summary>The <see cref="DeliveryAttemptRecord"/> of each item that was delivered and is not a dead letter.</summary>
    /// <remarks>An item's notes are here too, under its ID and an ending, so that one range deletes them all.</remarks>
    public KeyFolder Attempts { get; }

    /// <summary>The final <see cref="DeliveryAttemptRecord"/> of each dead letter.</summary>
    public KeyFolder DeadLetters { get; }

    public GroupKeyLayout Groups => field ??= new GroupKeyLayout(QueueName, Items);

    /// <summary>A key for each replica that has a hosted handler, whether it is busy or not.</summary>
    public KeyFolder HandlerPresenceKeys => field ??= new KeyFolder($"{QueueName}/queue-consumers/handlers/");

    /// <summary>A key for each process that waits for an item.</summary>
    public KeyFolder WaitingProcessKeys => field ??= new KeyFolder($"{QueueName}/queue-consumers/waiting/");

    /// <summary>Both <see cref="HandlerPresenceKeys"/> and <see cref="WaitingProcessKeys"/>.</summary>
    public KeyRange ConsumersRange => KeyRange.Prefix($"{QueueName}/queue-consumers/");

    /// <summary>The key that exists while the queue is paused.</summary>
    public KeyRange PausedKey => field ??= KeyRange.Single($"{QueueName}/queue-paused");

    /// <summary>The key that exists once three replicas have had a handler at the same time, until a replica trusts its own clock alone.</summary>
    public KeyRange HasPeersKey => KeyRange.Single($"{QueueName}/queue-has-peers");

    /// <summary>The items and the claims. The consumers' keys and the pause key sort between them, so one watch covers all.</summary>
    public KeyRange WatchedRange => KeyRange.Between(Items.AllKeys.Start, Claims.AllKeys.End!.Value);

    /// <summary>Removes the ending of a note, which leaves the item's ID.</summary>
    public static string ItemIdOf(string idWithSuffix) =>
        idWithSuffix.LastIndexOf('.') is > 0 and var dotIndex
            && idWithSuffix.AsSpan(dotIndex) is DueDateKeySuffix or IndexKeySuffix or TraceContextKeySuffix or UnreadableByHandlersKeySuffix
            && QueueItemIdCodec.IsValid(idWithSuffix[..dotIndex])
            ? idWithSuffix[..dotIndex]
            : idWithSuffix;

    /// <summary>Whether a key has the form of a queue's key, whatever the queue's name is.</summary>
    public static bool IsKeyOfAnyQueue(ReadOnlySpan<byte> key)
    {
        string[] segments = Encoding.Latin1.GetString(key).Split('/');
        return segments switch
        {
            [_, .., "queue-paused" or "queue-has-peers"] or [_, .., "queue-consumers", _, _] or [_, .., "queue-groups", "queue-consumers", _] => true,
            [_, .., "group-open", _] => true,
            [_, .., "items" or "taken" or "attempts" or "dead" or "group-values" or "group-traces" or "group-blocked", _]
                or [_, .., "group-backlog" or "group-open", _, _] => QueueItemIdCodec.IsValid(ItemIdOf(segments[^1])),
            _ => false,
        };
    }

    public static void ValidateDelay(TimeSpan delay)
    {
        if (delay < TimeSpan.Zero || delay > DelayMax)
            throw new InvalidRequestException(RequestError.TimeToLiveOutOfRange, $"The delay is {delay}, but must be between zero and 100 years.");
    }

    /// <summary>Hides an item from all consumers until the delay has passed. This replaces a consumer's claim.</summary>
    public Operation OperationToDelayItem(string id, DateTimeOffset now, TimeSpan delay, GroupTicket? ticket, bool isCommittedLater = false)
    {
        string? marker = isCommittedLater ? QueueItemClaimRecord.FromCommitMarker
            : ticket is { IsDetached: true } ? $"{QueueItemClaimRecord.DetachedMarkerPrefix}{ticket.Position.SequenceNumber}"
            : null;
        QueueItemClaimRecord claim = new(QueueItemState.Delayed, now, now + delay, marker);
        return Operation.Put(Claims.Key(id), claim.Encode(), new PutOptions { TimeToLive = delay });
    }

    /// <summary>Stores an item's attempts. An item that has had none has no record.</summary>
    public Operation OperationToStoreAttempts(string id, DeliveryAttemptRecord record) =>
        record == default ? Attempts.CreateDeleteOperation(id) : Operation.Put(Attempts.Key(id), record.Encode());

    public Operation[] OperationsToEndDelay(string id) => [Claims.CreateDeleteOperation(id), Attempts.CreateDeleteOperation(id + DueDateKeySuffix)];

    /// <summary>Makes an item a dead letter. Its value stays where it is, so this works for an item of any size.</summary>
    public Operation[] OperationsToDeadLetterItem(string id, DeliveryAttemptRecord record, DateTimeOffset now)
    {
        Operation claimPut = Operation.Put(Claims.Key(id), new QueueItemClaimRecord(QueueItemState.Dead, now).Encode());
        return [claimPut, Operation.Put(DeadLetters.Key(id), record.Encode()), DeleteAttemptRecordsOperation(id)];
    }

    /// <summary>An item's attempt record and notes. The slash is the character after the dot.</summary>
    public KeyRange AttemptRecordRange(string id) => Attempts.Between(id, id + '/');

    public Operation DeleteAttemptRecordsOperation(string id) => Operation.Delete(AttemptRecordRange(id));

    /// <summary>The folder with an item's value. The item exists as long as its key in that folder.</summary>
    public KeyFolder ValuesOf(string id) => QueueItemIdCodec.HasGroup(id) ? Groups.Values : Items;

    public byte[] TraceContextKey(string id) => QueueItemIdCodec.HasGroup(id) ? Groups.Traces.Key(id) : Attempts.Key(id + TraceContextKeySuffix);

    /// <summary>Deletes every key of an item.</summary>
    public Operation[] OperationsToRemoveItem(string id) =>
        [.. QueueItemIdCodec.HasGroup(id) ? Groups.OperationsToCancel(id) : [Items.CreateDeleteOperation(id)], .. OperationsToRemoveRecords(id)];

    /// <inheritdoc cref="GroupKeyLayout.OperationToRemoveDetached"/>
    public Operation OperationToRemoveDetached(string id) => Groups.OperationToRemoveDetached(id, OperationsToRemoveRecords(id));

    public Operation[] OperationsToRemoveRecords(string id) =>
        [Claims.CreateDeleteOperation(id), DeleteAttemptRecordsOperation(id), DeadLetters.CreateDeleteOperation(id)];

    /// <summary>A key prefix that is followed by item IDs.</summary>
    /// <remarks>Key suffixes are decoded as Latin-1, which preserves the bytes and the order even of the application's own keys.</remarks>
    internal sealed class KeyFolder(string prefix)
    {
        // Revisions stay below 10^16, so every ID begins with three zeros. Reading only that range skips nearly all of the application's own keys.
        public const string IdRangeStart = "000";
        public const string IdRangeEnd = "001";

        private readonly byte[] _prefix = KeyRange.EncodeKey(prefix);

        public ReadOnlySpan<byte> Prefix => _prefix;

        public KeyRange AllKeys => Between(IdRangeStart, IdRangeEnd);

        public byte[] Key(string id)
        {
            byte[] key = new byte[_prefix.Length + id.Length];
            _prefix.CopyTo(key, 0);
            Encoding.Latin1.GetBytes(id, key.AsSpan(_prefix.Length));
            return key;
        }

        /// <summary>Returns the ID in a key, or null if the key is not one that the queue has written to this folder.</summary>
        public string? FindId(ReadOnlySpan<byte> key) =>
            key.StartsWith(_prefix) && Encoding.Latin1.GetString(key[_prefix.Length..]) is var id && QueueItemIdCodec.IsValid(id) ? id : null;

        public string KeyText(string id) => prefix + id;

        public KeyRange SingleKeyRange(string id) => KeyRange.Single(Key(id));

        public KeyRange Between(string fromId, string toId) => KeyRange.Between(Key(fromId), Key(toId));

        public Operation CreateDeleteOperation(string id) => Operation.Delete(SingleKeyRange(id));

        public string IdOf(KeyValue pair) => Encoding.Latin1.GetString(pair.Key.Span[_prefix.Length..]);

        /// <summary>Returns the same string as the dictionary has, if it has the ID, because a scan may read very many.</summary>
        public string IdOf(KeyValue pair, Dictionary<string, KeyValue> pairsById)
        {
            Span<char> buffer = stackalloc char[128];
            return Encoding.Latin1.TryGetChars(pair.Key.Span[_prefix.Length..], buffer, out int length)
                && pairsById.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(buffer[..length], out string? id, out _)
                ? id
                : IdOf(pair);
        }
    }
}
