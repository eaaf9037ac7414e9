using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>What an operation of a <see cref="PreparedQueueItem"/> was built from.</summary>
internal sealed record EnqueueMark(PreparedQueueItem Item, int Index, bool OpensGroup, bool AddsItem, string[]? SiblingIds = null) : IOperationMark
{
    public Operation[] Arrange(Operation[] branch) => EnqueueOrderer.Order(branch);
}
