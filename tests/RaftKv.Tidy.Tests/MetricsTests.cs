using System.Text.RegularExpressions;

namespace RaftKv.Tidy;

/// <summary>docs/reference/metrics.md and the source agree on what can be observed.</summary>
public sealed partial class MetricsTests
{
    private const string Page = "docs/reference/metrics.md";

    [Fact]
    public void The_documented_metrics_activities_and_tags_match_the_source()
    {
        HashSet<string> used = [.. Repository.Files("src/", ".cs")
            .SelectMany(file => QuotedName().Matches(Repository.Read(file)).Select(match => match.Groups[1].Value))];
        HashSet<string> reported = [.. MarkedName().Matches(Repository.Read(Page)).Select(match => match.Groups[1].Value)];
        Assert.NotEmpty(used);
        Offenders.None([
            .. used.Except(reported).Select(name => $"{name} is not on the page"),
            .. reported.Except(used).Select(name => $"{name} is not in the source")]);
    }

    [Fact]
    public void Every_metric_has_its_documented_unit()
    {
        Dictionary<string, string> reported = MetricRow().Matches(Repository.Read(Page))
            .ToDictionary(match => match.Groups[1].Value, match => match.Groups[2].Value);
        Assert.NotEmpty(reported);
        string source = string.Concat(Repository.Files("src/", "Metrics.cs").Select(Repository.Read));
        Offenders.None(reported.Where(row => !Regex.IsMatch(source, $@"""{Regex.Escape(row.Key)}"",[^;]*""{Regex.Escape(row.Value)}"""))
            .Select(row => $"{row.Key} in {row.Value}"));
    }

    [Fact]
    public void Every_log_event_has_a_unique_ID_and_is_documented_with_its_level()
    {
        string[] used = [.. Repository.Files("src/", ".cs")
            .SelectMany(file => LogMessage().Matches(Repository.Read(file)).Select(match => $"{match.Groups[1].Value} {match.Groups[2].Value}"))];
        string[] reported = [.. EventRow().Matches(Repository.Read(Page)).Select(match => $"{match.Groups[1].Value} {match.Groups[2].Value}")];
        Assert.NotEmpty(used);
        Offenders.None(used.GroupBy(entry => entry.Split(' ')[0]).Where(group => group.Count() > 1).Select(group => $"{group.Key} twice"));
        Offenders.None([
            .. used.Except(reported).Select(entry => $"{entry} is not on the page"),
            .. reported.Except(used).Select(entry => $"{entry} is not in the source")]);
    }

    [GeneratedRegex("\"(raftkv\\.[a-z_.]+)\"")]
    private static partial Regex QuotedName();

    [GeneratedRegex("`(raftkv\\.[a-z_.]+)`")]
    private static partial Regex MarkedName();

    [GeneratedRegex(@"^\| `(raftkv\.[a-z_.]+)` \| (?:gauge|counter|histogram) \| (\S+) \|", RegexOptions.Multiline)]
    private static partial Regex MetricRow();

    [GeneratedRegex(@"LoggerMessage\((\d+), LogLevel\.(\w+)")]
    private static partial Regex LogMessage();

    [GeneratedRegex(@"^\| (\d+) \| (\w+) \|", RegexOptions.Multiline)]
    private static partial Regex EventRow();
}
