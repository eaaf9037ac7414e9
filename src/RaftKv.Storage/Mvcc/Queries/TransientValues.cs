namespace RaftKv.Storage.Mvcc;

/// <summary>Selects values that are not needed after they are replaced or deleted. See <see cref="MvccWriteTransaction.DropOldValues"/>.</summary>
public sealed class TransientValues
{
    /// <summary>The key prefix.</summary>
    public required ReadOnlyMemory<byte> KeyPrefix { get; init; }

    /// <summary>The value prefix. Default empty, which selects all values under the key prefix.</summary>
    public ReadOnlyMemory<byte> ValuePrefix { get; init; }
}
