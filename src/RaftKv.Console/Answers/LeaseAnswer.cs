using System.Globalization;

namespace RaftKv.WebConsole.Answers;

/// <summary>A lease and what hangs on it.</summary>
internal sealed class LeaseAnswer
{
    public required string Id { get; init; }

    /// <summary>The member in whose process it serves a lock or the like; null for a client's, and for other uses.</summary>
    public required InstanceAnswer? Instance { get; init; }

    public required double Seconds { get; init; }

    public required double SecondsLeft { get; init; }

    public required int KeyCount { get; init; }

    /// <summary>The first keys.</summary>
    public required IReadOnlyList<BytesAnswer> Keys { get; init; }

    /// <summary>As etcd's tools write it, and the keys of locks.</summary>
    public static string IdOf(long lease) => lease.ToString("x", CultureInfo.InvariantCulture);
}

/// <summary>Those who hold or want one thing: a lock, an election or a semaphore.</summary>
internal sealed class LineAnswer
{
    public required BytesAnswer Name { get; init; }

    public required IReadOnlyList<PlaceAnswer> Places { get; init; }
}

/// <summary>A place in a line: whoever is in it wrote the value.</summary>
internal sealed record PlaceAnswer(BytesAnswer Key, BytesAnswer Value, string Lease, long FencingToken, bool Holds, InstanceAnswer? Instance);

/// <summary>A process of the application.</summary>
internal sealed record InstanceAnswer(string Member, string Host, int Process);

/// <summary>Leases, and the lines that hang on them.</summary>
internal sealed class LeasesAnswer
{
    /// <summary>How many leases there are.</summary>
    public required int Count { get; init; }

    public required IReadOnlyList<LeaseAnswer> Leases { get; init; }

    public required IReadOnlyList<LineAnswer> Lines { get; init; }
}
