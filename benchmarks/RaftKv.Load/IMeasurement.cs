namespace RaftKv.Load;

/// <summary>One experiment with its targets. A class that implements this is on the command line.</summary>
internal interface IMeasurement
{
    /// <summary>How the command line calls it.</summary>
    string Name { get; }

    /// <summary>Whether its process only drives others, and so runs as <see cref="ClientRuntime"/> describes.</summary>
    bool IsOnlyClient => false;

    /// <summary>Runs it, in a process that measures nothing else.</summary>
    /// <param name="options">How long and how large.</param>
    /// <param name="directory">Where it may write. It is empty, and deleted afterwards.</param>
    Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory);
}
