using RaftKv.Diagnostics;

namespace RaftKv.Objects;

/// <summary>An open replica as its store sees it, whatever the type of its state.</summary>
internal interface IObjectRunner
{
    string Name { get; }

    /// <inheritdoc cref="Declaration.Replica"/>
    long Id { get; }

    /// <summary>The latest version that it knows; null while it has a fault, and so holds nobody back.</summary>
    int? LatestVersion { get; }

    /// <summary>Has it look at the store soon. It only hands work on.</summary>
    void Wake();

    /// <summary>Called once a second.</summary>
    /// <param name="tick">The number of ticks so far.</param>
    void Tick(long tick);

    ObjectFacts Describe();

    /// <summary>The name of a stored command.</summary>
    string NameOf(ReadOnlySpan<byte> command);

    /// <summary>Serializes the state as JSON once the replica has reached the store's present revision.</summary>
    Task<StateBytes> ReadJsonAsync(CancellationToken cancellationToken);
}
