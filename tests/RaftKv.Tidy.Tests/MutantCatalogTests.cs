using RaftKv.Mutants;

namespace RaftKv.Tidy;

/// <summary>The mutants fit the source of today, as far as that shows without building them (tests/RaftKv.Mutants/README.md).</summary>
public sealed class MutantCatalogTests
{
    [Fact]
    public void Every_mutant_replacement_matches_exactly_one_location() => Offenders.None(new MutatedSource(Catalog.Read()).Errors);

    [Fact]
    public void Every_test_that_a_mutant_names_exists()
    {
        string[] sources = [.. Repository.Files("tests/", "Tests.cs").Select(Repository.Read)];

        Offenders.None(Catalog.Read().Select(static mutant => mutant.TestName).OfType<string>()
            .Where(test => !sources.Any(source => source.Contains($" {test}(", StringComparison.Ordinal))));
    }

    [Theory]
    [InlineData("VoteRequestHandler.cs", "no such text", "0 times")]
    [InlineData("VoteRequestHandler.cs", "protocol", "times, not once")]
    [InlineData("Gone.cs", "protocol", "no such file")]
    public void A_replacement_without_a_match_is_reported_with_its_mutant_and_file(string file, string old, string reason)
    {
        string error = Assert.Single(new MutatedSource([new Mutant("RaftKv.Raft", "Lost", 1, [new Replacement(file, old, "$on")])]).Errors);

        Assert.Contains($"Lost, in {file}", error, StringComparison.Ordinal);
        Assert.Contains(reason, error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_mutant_counts_as_changed_if_its_file_scenario_or_replacement_has_changed()
    {
        Mutant[] released = [In("Same", "Same.cs"), In("NewSeed", "Same.cs"), In("Edited", "Same.cs"), In("Story", "Same.cs"), In("File", "Role.cs")];
        Mutant[] current = [released[0], released[1] with { Seed = 2 }, In("Edited", "Other.cs"), released[3], released[4], In("Added", "Same.cs")];
        string[] changedFiles = ["src/RaftKv/Roles/Role.cs", "src/RaftKv.Node/Same.cs", "tests/RaftKv.Mutants/Scenarios/Story.txt"];

        Assert.Equal(["Edited", "Story", "File", "Added"], ChangedMutants.Select(current, released, changedFiles).Select(mutant => mutant.Name));

        static Mutant In(string name, string file) => new("RaftKv", name, 1, [new Replacement(file, "old", "$on")]);
    }

    [Fact]
    public void Product_source_does_not_mention_mutants() =>
        Offenders.None(Repository.Files("src/", ".cs", ".csproj", ".props", ".targets")
            .Where(file => Repository.Read(file).Contains("mutant", StringComparison.OrdinalIgnoreCase)));
}
