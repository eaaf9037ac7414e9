using RaftKv.Testing.Checkers;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Tests;

/// <summary>Histories written by hand: each bad one breaks the property it names, the good ones break none.</summary>
public sealed class HistoryFileTests
{
    private static readonly IHistoryChecker[] Checkers =
    [
        .. HistoryCheckers.All, new TransferSum("bank/", 100), new CounterTotal("count/"), new LockSafety("lock/", "fenced/"),
    ];

    public static TheoryData<string> Good => Files("Good");

    public static TheoryData<string> Bad => Files("Bad");

    [Theory]
    [MemberData(nameof(Good))]
    public void A_good_history_is_accepted(string name) => Assert.Empty(HistoryCheckers.Check(Read("Good", name), Checkers));

    [Theory]
    [MemberData(nameof(Bad))]
    public void A_bad_history_is_rejected_by_the_checker_of_the_property_that_it_violates(string name)
    {
        const string Mark = "# breaks: ";
        string property = File.ReadLines(PathOf("Bad", name)).First()[Mark.Length..];

        Assert.NotEmpty(Checkers.Single(checker => checker.Property == property).Check(Read("Bad", name)));
    }

    [Fact]
    public void There_is_a_bad_history_for_every_property()
    {
        HashSet<string> broken = [.. Bad.Select(row => File.ReadLines(PathOf("Bad", row.Data)).First()["# breaks: ".Length..])];

        Assert.Empty(Checkers.Select(checker => checker.Property).Where(property => !broken.Contains(property)));
    }

    [Theory]
    [MemberData(nameof(Good))]
    public void A_history_round_trips_through_its_file_format(string name)
    {
        History history = Read("Good", name);
        using StringWriter writer = new();
        HistoryFile.Write(history, writer);

        History again = HistoryFile.Read(writer.ToString());
        Assert.Equal(history.Events.Select(line => line.ToString()), again.Events.Select(line => line.ToString()));
    }

    [Theory]
    [InlineData("0 c1 call put x 1", "must begin with the line")]
    [InlineData("raftkv-history 1\n0 c1 ok 2 + .", "Line 2: Client c1 received a response, but has no call")]
    [InlineData("raftkv-history 1\n0 c1 call put x 1\n\n1 c1 call put x 2", "Line 4: Client c1 started a call while its previous call")]
    [InlineData("raftkv-history 1\n0 c1 call push x", "Line 2: 'push x' is not a valid step")]
    [InlineData("raftkv-history 1\n0 c1 call txn x=1 put y 2", "is not a valid transaction")]
    [InlineData("raftkv-history 1\n0 c1 call get %4", "% must be followed by two hexadecimal digits")]
    [InlineData("raftkv-history 1\nnow c1 call get x", "is not a valid event")]
    [InlineData("raftkv-history 1\n0 c1 ok x + .", "Line 2")]
    [InlineData("raftkv-history 1\n0 w1 batch 2 2:set:x:1", "is not a valid change")]
    [InlineData("raftkv-history 1\n0 w1 hopes 2", "is not a valid history event")]
    public void A_malformed_history_is_rejected_with_its_line_number(string text, string message) =>
        Assert.Contains(message, Assert.Throws<FormatException>(() => HistoryFile.Read(text)).Message, StringComparison.Ordinal);

    private static TheoryData<string> Files(string folder) =>
    [
        .. Directory.EnumerateFiles(Path.GetDirectoryName(PathOf(folder, "x"))!)
            .Select(Path.GetFileNameWithoutExtension).OfType<string>().Order(StringComparer.Ordinal),
    ];

    private static History Read(string folder, string name) => HistoryFile.Read(File.ReadAllText(PathOf(folder, name)));

    private static string PathOf(string folder, string name) =>
        Path.Combine(AppContext.BaseDirectory, "Histories", folder, name + ".txt");
}
