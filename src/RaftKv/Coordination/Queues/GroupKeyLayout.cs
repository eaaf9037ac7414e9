using System.Text;
using RaftKv.Transactions;
using static RaftKv.Coordination.QueueKeyLayout;

namespace RaftKv.Coordination;

/// <summary>The keys of a queue's groups, and the operations that change them (docs/internals/queues.md).</summary>
/// <remarks>
/// A group that has items is open, and has exactly one ticket that is not detached. The ticket is the group's only key among the queue's items, so
/// claims, delays and dead letters apply to it as to any item. The other items wait in the group's backlog, which no consumer watches.
/// </remarks>
internal sealed class GroupKeyLayout(string queueName, KeyFolder items)
{
    private readonly string _backlogPrefix = $"{queueName}/group-backlog/";
    private readonly string _openPrefix = $"{queueName}/group-open/";

    // These keys are in the watched range. Their second part makes a restore by any release let them expire (QueueConsumerKeyMatcher).
    private readonly KeyFolder _running = new($"{queueName}/queue-groups/queue-consumers/");

    public KeyFolder Values { get; } = new($"{queueName}/group-values/");

    public KeyFolder Traces { get; } = new($"{queueName}/group-traces/");

    /// <summary>A key for each item that has failed, and holds back its group.</summary>
    public KeyFolder Blockers { get; } = new($"{queueName}/group-blocked/");

    /// <summary>The backlogs of all groups.</summary>
    public KeyRange AllBacklogs => KeyRange.Prefix(_backlogPrefix);

    /// <summary>A key for each ticket, so that the tickets can be counted apart from the items.</summary>
    public KeyRange AllOpenMarks => KeyRange.Prefix(_openPrefix);

    /// <summary>The backlog of an item's group. Its keys end with IDs without the group.</summary>
    public KeyFolder BacklogOf(string id) => new($"{_backlogPrefix}{QueueItemIdCodec.EscapedGroupOf(id)}/");

    /// <summary>The key that has the lease of the group's claim. It outlasts a claim that an operator deletes, until the holder knows.</summary>
    public KeyRange RunningKeyOf(string id) => _running.SingleKeyRange(QueueItemIdCodec.EscapedGroupOf(id));

    /// <summary>Returns the escaped group of a key from <see cref="RunningKeyOf"/>, or null for any other key.</summary>
    public string? FindRunningGroup(ReadOnlySpan<byte> key) =>
        key.StartsWith(_running.Prefix) ? Encoding.Latin1.GetString(key[_running.Prefix.Length..]) : null;

    /// <summary>The key that exists while an item's group has a ticket. Its value is the ticket's ID without the group.</summary>
    /// <remarks>Release 0.11 does not update the value. Nor does a detachment, after which the group's ticket has the neighboring ID.</remarks>
    public KeyRange OpenMarkOf(string id) => KeyRange.Single(_openPrefix + QueueItemIdCodec.EscapedGroupOf(id));

    /// <summary>A key for each detached ticket of an item's group. The keys end with IDs without the group.</summary>
    public KeyFolder DetachedMarksOf(string id) => new($"{_openPrefix}{QueueItemIdCodec.EscapedGroupOf(id)}/");

    /// <summary>Adds an item. If its group is empty and the item may open it, the item gets the ticket.</summary>
    public Operation OperationToAdd(string id, Operation valuePut, int index, bool opensGroup, string[] siblingIds)
    {
        Operation backlogPut = Operation.Put(BacklogKeyOf(id).Start, QueuePosition.EncodeIndex(index));
        Operation placement = opensGroup ? OperationToOpen(id, GroupTicket.Encode(new QueuePosition(0, index)), [backlogPut]) : backlogPut;
        // A caller may repeat a commit whose outcome is unknown. No item may get a second place then, or return behind a later one.
        Compare[] conditions = [.. siblingIds.Union([id]).Select(storedId => Compare.Version(Values.SingleKeyRange(storedId)).Equal(0))];
        return Operation.Nested(new Transaction(conditions, [valuePut, placement], []));
    }

    /// <summary>Gives an empty group a vacant ticket, for items that the same transaction adds to its backlog.</summary>
    public Operation OperationToOpenVacant(string id) => OperationToOpen(QueueItemIdCodec.NeighborOf(id), [], []);

    /// <summary>Passes a ticket to the first item of the backlog, or closes the group. If the backlog has changed, it becomes vacant.</summary>
    /// <param name="id">The ticket's ID.</param>
    /// <param name="successor">The first item of the backlog, or null if that was empty.</param>
    public Operation OperationToPassTicket(string id, BacklogEntry? successor)
    {
        if (successor is null)
            return Nested(Compare.Version(BacklogOf(id).AllKeys).Equal(0), OperationsToClose(id), [Vacate(id)]);
        KeyRange entry = BacklogKeyOf(successor.Id);
        Operation[] writes = [Operation.Delete(entry), .. OperationsToPutTicket(successor.Id, GroupTicket.Encode(successor.Position))];
        // A repeated commit can bring an item back while its old ticket is still vacant.
        return Nested(
            Compare.CreateRevision(entry).Equal(successor.Position.Revision),
            successor.Id == id ? writes : [items.CreateDeleteOperation(id), .. writes], [Vacate(id)]);
    }

    /// <summary>Deletes the ticket of a group whose backlog is empty.</summary>
    public Operation[] OperationsToClose(string id) => [items.CreateDeleteOperation(id), Operation.Delete(OpenMarkOf(id))];

    /// <summary>Removes a running item, and lets its group continue.</summary>
    /// <param name="id">The item's ID.</param>
    /// <param name="ticket">Its ticket.</param>
    /// <param name="successor">The first item of the backlog, or null if that was empty.</param>
    /// <param name="otherWrites">The rest of the transaction.</param>
    public Operation[] OperationsToComplete(string id, GroupTicket ticket, BacklogEntry? successor, IReadOnlyList<Operation> otherWrites)
    {
        Operation[] deletions = [.. OperationsToDeleteValue(id), Operation.Delete(RunningKeyOf(id))];
        if (ticket.IsDetached)
            return [.. deletions, .. OperationsToDeleteDetachedTicket(id)];
        // Conditions do not see that the same transaction enqueues to the group, or cancels the successor. A consumer then passes the ticket later.
        bool changesBacklog = otherWrites.Count > 0 && (PutsKey(otherWrites, OpenMarkOf(id).Start, depth: 0)
            || (successor is not null && PutsKey(otherWrites, items.Key(successor.Id), depth: 0)));
        return [.. deletions, changesBacklog ? Vacate(id) : OperationToPassTicket(id, successor)];
    }

    /// <summary>Removes an item in any state, without a read.</summary>
    public Operation[] OperationsToCancel(string id) =>
    [
        .. OperationsToDeleteValue(id), Operation.Delete(BacklogKeyOf(id)),
        Nested(
            Compare.Version(DetachedMarkOf(id)).NotEqual(0), OperationsToDeleteDetachedTicket(id),
            [Nested(Compare.Version(items.SingleKeyRange(id)).NotEqual(0), [Vacate(id)], [])]),
    ];

    /// <summary>Removes an item if it is in the backlog. It has no put, so a full store accepts it.</summary>
    public Operation OperationToRemoveFromBacklog(string id) => Nested(
        Compare.Version(BacklogKeyOf(id)).NotEqual(0),
        [Operation.Delete(BacklogKeyOf(id)), Values.CreateDeleteOperation(id), Traces.CreateDeleteOperation(id)], []);

    /// <summary>Removes an item and its records if its ticket is detached. It has no put either.</summary>
    public Operation OperationToRemoveDetached(string id, Operation[] recordDeletions) => Nested(
        Compare.Version(DetachedMarkOf(id)).NotEqual(0),
        [.. OperationsToDeleteValue(id), .. OperationsToDeleteDetachedTicket(id), .. recordDeletions], []);

    public Operation[] OperationsToDeleteValue(string id) =>
        [Values.CreateDeleteOperation(id), Traces.CreateDeleteOperation(id), Blockers.CreateDeleteOperation(id)];

    /// <summary>What a failed attempt writes for the item's group. That is nothing if the item has no group, or has left its order.</summary>
    /// <param name="item">The item.</param>
    /// <param name="record">Its attempts.</param>
    /// <param name="isDead">Whether the item becomes a dead letter.</param>
    /// <param name="continuesAfterDeadLetter">Whether the group continues without a dead letter.</param>
    public Operation[] OperationsAfterFailure(ReadyQueueItem item, DeliveryAttemptRecord record, bool isDead, bool continuesAfterDeadLetter) =>
        item.Ticket is not { IsDetached: false } ticket ? []
        : isDead && continuesAfterDeadLetter ?
        [
            Operation.Put(items.Key(item.Id), GroupTicket.Encode(ticket.Position, isDetached: true)),
            Operation.Put(DetachedMarkOf(item.Id).Start, default), Vacate(QueueItemIdCodec.NeighborOf(item.Id)),
            Blockers.CreateDeleteOperation(item.Id),
        ]
        : [Operation.Put(Blockers.Key(item.Id), BlockedGroup.Encode(record, isDead))];

    private static Operation Nested(Compare condition, Operation[] success, Operation[] failure) =>
        Operation.Nested(new Transaction([condition], success, failure));

    // The store rejects a transaction that is nested more deeply.
    private static bool PutsKey(IReadOnlyList<Operation> operations, ReadOnlyMemory<byte> key, int depth) =>
        depth <= Commands.CommandCodec.TransactionDepthMax && operations.Count > 0 && operations.Any(operation => operation switch
        {
            PutOperation put => put.Key.Span.SequenceEqual(key.Span),
            TransactionOperation { Transaction: var nested } => PutsKey(nested.Success, key, depth + 1) || PutsKey(nested.Failure, key, depth + 1),
            _ => false,
        });

    private KeyRange BacklogKeyOf(string id) => BacklogOf(id).SingleKeyRange(QueueItemIdCodec.WithoutGroup(id));

    private KeyRange DetachedMarkOf(string id) => DetachedMarksOf(id).SingleKeyRange(QueueItemIdCodec.WithoutGroup(id));

    private PutOperation Vacate(string id) => new(items.Key(id), default, PutOptions.Default) { IsPartOfDeletion = true };

    private Operation OperationToOpen(string id, byte[] ticket, Operation[] writesIfOpen) =>
        Nested(Compare.Version(OpenMarkOf(id)).Equal(0), OperationsToPutTicket(id, ticket), writesIfOpen);

    private Operation[] OperationsToPutTicket(string id, byte[] ticket) =>
        [Operation.Put(OpenMarkOf(id).Start, KeyRange.ToUtf8(QueueItemIdCodec.WithoutGroup(id))), Operation.Put(items.Key(id), ticket)];

    private Operation[] OperationsToDeleteDetachedTicket(string id) => [items.CreateDeleteOperation(id), Operation.Delete(DetachedMarkOf(id))];
}
