namespace RaftKv.Storage.Mvcc;

/// <summary>A blob and its name. The bytes stay valid after the transaction ends.</summary>
public sealed class NamedBlob
{
    internal NamedBlob(ReadOnlyMemory<byte> name, ReadOnlyMemory<byte> value) => (Name, Value) = (name, value);

    /// <summary>The name, 1 to 128 bytes.</summary>
    public ReadOnlyMemory<byte> Name { get; }

    /// <summary>The value.</summary>
    public ReadOnlyMemory<byte> Value { get; }
}
