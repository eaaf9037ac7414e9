using RaftKv.Storage;

namespace RaftKv.Coordination;

/// <summary>A registered instance of a service.</summary>
public sealed class ServiceInstance
{
    internal ServiceInstance(KeyValue pair) => Pair = pair;

    /// <summary>The value that the instance registered, such as its address.</summary>
    public ReadOnlyMemory<byte> Value => Pair.Value;

    /// <summary><see cref="Value"/> read as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public string ValueText => Utf8Text.DecodeValue(Value.Span);

    /// <summary>The store revision at which the instance registered. It is unique to this instance.</summary>
    public long Since => Pair.CreateRevision;

    internal KeyValue Pair { get; }
}
