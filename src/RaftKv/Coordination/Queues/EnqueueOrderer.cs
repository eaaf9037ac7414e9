using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Makes the queue items of one branch record the order of their operations, which the store does not keep.</summary>
/// <remarks>It runs when a transaction is built, so a decorator that copies operations sees the final writes (docs/internals/queues.md).</remarks>
internal sealed class EnqueueOrderer
{
    // Each item of a group has a condition for each of its siblings. These limits bound the size of the request, and the depth of its nesting.
    private const int SiblingConditionsMax = 1024;
    private const int SiblingsMax = 32;

    private readonly Dictionary<string, (string Id, int Index)> _lastItemByQueue = [];
    private readonly Dictionary<(string Queue, string Group), GroupState> _groups = [];

    /// <summary>Returns the operations in the same positions. Openings of groups may follow them.</summary>
    public static Operation[] Order(Operation[] branch)
    {
        int count = 0;
        foreach (Operation operation in branch)
        {
            count += operation?.FirstMark is null ? 0
                : operation.Mark is null or EnqueueMark { Index: 0, OpensGroup: true, AddsItem: true, SiblingIds: null } ? 1
                : 2;
        }
        // A single item needs no order, and a nested transaction has ordered its own items.
        return count < 2 ? branch : new EnqueueOrderer().OrderAll(branch);
    }

    private Operation[] OrderAll(Operation[] branch)
    {
        for (int position = 0; position < branch.Length; position++)
            FindGroups(branch[position], position, isNested: false);
        int groupedCount = _groups.Values.Sum(static group => group.ItemIds.Count);
        foreach (GroupState group in _groups.Values.Where(static group => group.ItemIds.Count > 1))
        {
            // The first item opens the group, and the last one is stored the longest.
            int siblingCount = Math.Clamp(SiblingConditionsMax / groupedCount, 2, SiblingsMax);
            group.SiblingIds = [group.FirstItem.Id, .. group.ItemIds.Skip(1).TakeLast(siblingCount - 1)];
        }
        return
        [
            .. Rewrite(branch),
            .. _groups.Values.Where(static group => group is { IsFirstNested: true, SpansOperations: true })
                .Select(static group => group.FirstItem.ToGroupOpening()),
        ];
    }

    private void FindGroups(Operation operation, int position, bool isNested)
    {
        RuntimeHelpers.EnsureSufficientExecutionStack();
        if (operation is { Mark: EnqueueMark { AddsItem: true, Item: { Group: { } name } item } })
        {
            if (_groups.TryGetValue((item.QueueName, name), out GroupState? group))
                group.SpansOperations |= position != group.FirstPosition;
            else
                _groups.Add((item.QueueName, name), group = new GroupState(item, position, isNested));
            group.ItemIds.Add(item.Id);
        }
        else if (operation is TransactionOperation { Mark: null, FirstMark: not null, Transaction: var nested })
        {
            foreach (Operation inner in nested.Success.Concat(nested.Failure))
                FindGroups(inner, position, isNested: true);
        }
    }

    private Operation[] Rewrite(IReadOnlyList<Operation> operations) =>
    [
        .. operations
            .Where(operation => operation?.Mark is not EnqueueMark { AddsItem: false } opening || GroupOf(opening.Item) is { KeepsOpenings: true })
            .Select(operation => operation switch
            {
                { Mark: EnqueueMark { AddsItem: true } mark } => Rewrite(operation, mark),
                TransactionOperation { Mark: null, FirstMark: not null, Transaction: var nested } =>
                    Operation.Nested(new Transaction([.. nested.Compares], Rewrite(nested.Success), Rewrite(nested.Failure))),
                _ => operation,
            }),
    ];

    // The index grows only where the IDs do not give the order, or a group's numbers would repeat. So most items need none.
    private Operation Rewrite(Operation operation, EnqueueMark mark)
    {
        (PreparedQueueItem item, GroupState? group, int index) = (mark.Item, GroupOf(mark.Item), 0);
        if (_lastItemByQueue.TryGetValue(item.QueueName, out (string Id, int Index) last))
            index = string.CompareOrdinal(item.Id, last.Id) < 0 || group?.LastIndex == last.Index ? last.Index + 1 : last.Index;
        if (index > PreparedQueueItem.IndexMax)
        {
            throw new InvalidRequestException(
                RequestError.TooManyOperations, $"The transaction adds too many items to the queue '{item.QueueName}'. Split it.");
        }
        bool opensGroup = group is null || (group.KeepsOpenings ? mark.OpensGroup : group is { IsFirstNested: false, LastIndex: null });
        _lastItemByQueue[item.QueueName] = (item.Id, index);
        group?.LastIndex = index;
        string[]? siblingIds = group is { KeepsOpenings: true } ? mark.SiblingIds : group?.SiblingIds;
        return (index, opensGroup, siblingIds) == (mark.Index, mark.OpensGroup, mark.SiblingIds)
            ? operation
            : item.ToOperation(index, opensGroup, siblingIds);
    }

    private GroupState? GroupOf(PreparedQueueItem item) => item.Group is null ? null : _groups.GetValueOrDefault((item.QueueName, item.Group));

    // A nested item may not run, so it cannot open the group for the items outside its transaction.
    private sealed record GroupState(PreparedQueueItem FirstItem, int FirstPosition, bool IsFirstNested)
    {
        public bool SpansOperations { get; set; }

        public int? LastIndex { get; set; }

        public List<string> ItemIds { get; } = [];

        public string[]? SiblingIds { get; set; }

        /// <summary>Whether all items are in one nested transaction, which has already chosen where the group is opened.</summary>
        public bool KeepsOpenings => IsFirstNested && !SpansOperations;
    }
}
