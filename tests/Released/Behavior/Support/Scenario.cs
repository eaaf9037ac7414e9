namespace RaftKv.Released.Behavior;

/// <summary>How a scenario reaches its store.</summary>
internal enum Access
{
    Embedded,
    Client,
    Etcd,
}

/// <summary>A use of the public API. It runs once for each of its accesses, with tracing off and on.</summary>
internal sealed record Scenario(string Name, Access[] Accesses, Func<Observer, Task> RunAsync)
{
    /// <summary>The first version of the library that has the API which the scenario uses.</summary>
    public Version Since { get; init; } = new(0, 11);
}
