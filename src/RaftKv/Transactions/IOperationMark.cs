namespace RaftKv.Transactions;

/// <summary>What a feature has built an operation from, if the operation's writes depend on the other operations of its branch.</summary>
internal interface IOperationMark
{
    /// <summary>Returns the final operations of a branch that contains this mark. They keep their positions, and more may follow them.</summary>
    Operation[] Arrange(Operation[] branch);
}
