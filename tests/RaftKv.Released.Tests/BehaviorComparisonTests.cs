namespace RaftKv.Released.Tests;

public sealed class BehaviorComparisonTests
{
    private const string Listed = "# A comment\n\ncorrects: The sum was wrong.\nobservation: s/sum\nold: 5\ntoday: 4\n";

    [Theory]
    [InlineData("", "s/sum: 4\ns: finished", "s: finished\r\ns/sum: 4\r\n")]
    [InlineData(Listed, "s/sum: 5", "s/sum: 4")]
    [InlineData("open: Both are wrong.\nobservation: a\nobservation: b\nold: 1\ntoday: 2", "a: 1\nb: 1", "a: 2\nb: 2")]
    [InlineData("", "s: not in this release", "s/sum: 4\ns: finished")]
    public void Outputs_that_differ_only_as_listed_pass(string list, string old, string today) => Assert.Empty(Compare(list, old, today));

    [Theory]
    [InlineData("s/sum: 5", "s/sum: 4", "old: 5\ntoday: 4")]
    [InlineData("s/sum: 5", "", "old: 5\ntoday: (no such line)")]
    [InlineData("", "s/sum: 4", "old: (no such line)\ntoday: 4")]
    [InlineData("s/su: not in this release\ns/sum: 5", "s/sum: 4", "old: 5\ntoday: 4")]
    public void A_difference_that_is_not_listed_is_reported(string old, string today, string values) =>
        Assert.Equal([$"This difference is not listed:\nobservation: s/sum\n{values}"], Compare("", old, today));

    [Fact]
    public void A_listed_difference_that_no_longer_occurs_is_reported() =>
        Assert.Equal(["This listed difference does not occur:\nobservation: s/sum\nold: 5\ntoday: 4"], Compare(Listed, "s/sum: 5", "s/sum: 5"));

    [Theory]
    [InlineData("s/sum: 5", "s/sum: 3")]
    [InlineData("s/sum: 6", "s/sum: 4")]
    public void An_entry_accepts_only_its_exact_values(string old, string today) => Assert.Equal(2, Compare(Listed, old, today).Count);

    [Fact]
    public void An_entry_accepts_a_difference_only_from_the_releases_that_it_names() => Assert.Equal(
        ["This difference is not listed:\nobservation: s/sum\nolder: 5\ntoday: 4"],
        BehaviorComparison.FindProblems(Listed, "s/sum: 4", new Dictionary<string, string> { ["old"] = "s/sum: 5", ["older"] = "s/sum: 5" }));

    [Theory]
    [InlineData("observation: s/sum\nold: 5\ntoday: 4")]
    [InlineData("corrects: \nobservation: s/sum\nold: 5\ntoday: 4")]
    [InlineData("corrects: A sum.\nold: 5\ntoday: 4")]
    [InlineData("corrects: A sum.\nobservation: s/sum\ntoday: 4")]
    [InlineData("corrects: A sum.\nobservation: s/sum\nold: 5")]
    [InlineData("Some text")]
    public void An_incomplete_entry_is_rejected(string list) => Assert.Throws<FormatException>(() => Compare(list, "s/sum: 5", "s/sum: 4"));

    [Fact]
    public void An_output_that_uses_a_name_twice_is_rejected() => Assert.Throws<ArgumentException>(() => Compare("", "a: 1", "a: 1\na: 2"));

    private static List<string> Compare(string list, string old, string today) =>
        BehaviorComparison.FindProblems(list, today, new Dictionary<string, string> { ["old"] = old });
}
