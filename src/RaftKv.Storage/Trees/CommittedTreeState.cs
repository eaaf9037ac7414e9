using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>All trees as of one published transaction. Immutable; readers hold one for as long as they read.</summary>
internal sealed class CommittedTreeState(long transactionId, TreeRoot[] trees, long[] metaFields)
{
    public long TransactionId => transactionId;

    public TreeRoot[] Trees => trees;

    /// <summary>Numbers that the layer above stores with each checkpoint.</summary>
    public long[] MetaFields => metaFields;
}
