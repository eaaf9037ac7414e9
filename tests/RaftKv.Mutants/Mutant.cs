namespace RaftKv.Mutants;

/// <summary>A known bug.</summary>
/// <param name="Project">The project under src that it changes.</param>
/// <param name="Name">Its name.</param>
/// <param name="Seed">A hint: the seed that caught it when it was recorded.</param>
/// <param name="Replacements">How it is put into the source.</param>
public sealed record Mutant(string Project, string Name, ulong Seed, IReadOnlyList<Replacement> Replacements)
{
    /// <summary>The name of its file in the folder Scenarios, which most mutants do not have.</summary>
    public string ScenarioName { get; init; } = Name;

    /// <summary>The test that catches it in place of a simulation, or null. A seed is then the number of one of its rows, from 1.</summary>
    public string? TestName { get; init; }
}
