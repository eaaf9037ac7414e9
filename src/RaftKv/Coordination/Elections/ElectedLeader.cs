using RaftKv.Storage;

namespace RaftKv.Coordination;

/// <summary>The leader of an election, as observers see it.</summary>
public sealed class ElectedLeader
{
    internal ElectedLeader(KeyValue pair) => (Value, FencingToken) = (pair.Value, pair.CreateRevision);

    /// <summary>The value that the leader published.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary><see cref="Value"/> read as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public string ValueText => Utf8Text.DecodeValue(Value.Span);

    /// <summary>The leader's fencing token, which increases with each new leader.</summary>
    public long FencingToken { get; }
}
