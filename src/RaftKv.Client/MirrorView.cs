using System.Collections.Immutable;

namespace RaftKv.Client;

/// <summary>An immutable snapshot of a <see cref="Mirror"/> at one revision.</summary>
public sealed class MirrorView
{
    /// <summary>The store revision of this snapshot.</summary>
    public required long Revision { get; init; }

    /// <summary>The key-value pairs, by <see cref="KeyValue.KeyText"/>.</summary>
    public required IImmutableDictionary<string, KeyValue> Items { get; init; }
}
