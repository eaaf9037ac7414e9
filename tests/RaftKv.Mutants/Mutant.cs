namespace RaftKv.Mutants;

/// <summary>A known bug.</summary>
/// <param name="Project">The project under src that it changes.</param>
/// <param name="Name">Its name.</param>
/// <param name="Seed">The seed that catches it.</param>
/// <param name="Replacements">How it is put into the source.</param>
public sealed record Mutant(string Project, string Name, ulong Seed, IReadOnlyList<Replacement> Replacements);
