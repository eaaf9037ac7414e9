namespace RaftKv.Testing.Network;

/// <summary>The faults that a <see cref="FaultProxy"/> injects.</summary>
internal sealed class ProxyFaults
{
    /// <summary>No faults.</summary>
    public static ProxyFaults None { get; } = new();

    /// <summary>The delay before each chunk is forwarded.</summary>
    /// <value>Default 0.</value>
    public TimeSpan Delay { get; init; }

    /// <summary>The probability that one bit of a chunk is flipped.</summary>
    /// <value>0 to 1; default 0.</value>
    public double DamageChance { get; init; }

    /// <summary>The probability that a chunk is dropped from the stream, as by a faulty middlebox.</summary>
    /// <value>0 to 1; default 0.</value>
    public double DropChance { get; init; }

    /// <summary>Whether traffic to the target is stalled. It is delayed, not lost.</summary>
    /// <value>Default false.</value>
    public bool StallsThere { get; init; }

    /// <summary>Whether traffic from the target is stalled. It is delayed, not lost.</summary>
    /// <value>Default false.</value>
    public bool StallsBack { get; init; }
}
