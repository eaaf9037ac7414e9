using RaftKv.Transactions;

namespace RaftKv;

/// <summary>The fast paths of an embedded member, which <see cref="IKeyValueStore"/> does not have.</summary>
internal interface IMemberShortcuts
{
    /// <summary>Whether puts need the reserve of a full store or disk.</summary>
    bool IsShortOfSpace { get; }

    /// <summary>Revokes a lease whose keys all lie in the given ranges. Unrelated writes neither wait for it nor delay it.</summary>
    ValueTask RevokeWithKnownKeysAsync(long id, IReadOnlyList<KeyRange> keys);

    /// <inheritdoc cref="Calls.StoreProposer.ProposeIgnoringResultAsync"/>
    ValueTask TransactIgnoringResultAsync(Transaction transaction);
}
