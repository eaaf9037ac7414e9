using System.Text.RegularExpressions;

namespace RaftKv.Tidy;

/// <summary>The libraries reach the application's loggers and listeners only through the guards in src/RaftKv.Node/Observers.</summary>
public sealed partial class ObserverTests
{
    // The guards themselves, and the code that implements loggers.
    private static readonly string[] Exempt =
    [
        "src/RaftKv.Node/Observers/", "src/RaftKv.Node/Telemetry/TaggedMeter.cs", "src/RaftKv.Cli/Logs/LibraryLoggerProvider.cs",
        "src/RaftKv.Testing/World/ApplicationFaults.cs", "src/RaftKv.FusionCache/KeyHidingCacheLogger.cs",
    ];

    // Each of these passes its logger to GuardedLogger.Wrap.
    private static readonly string[] PublicLoggerInputs = ["PemCertificateSource.PemCertificateSource("];

    [Fact]
    public void Loggers_meters_and_activities_are_used_only_through_their_guards() => Offenders.None(
        from file in Repository.Files("src/", ".cs")
        where !Exempt.Any(exempt => file.StartsWith(exempt, StringComparison.Ordinal))
        from line in Repository.Read(file).Split('\n', StringSplitOptions.TrimEntries)
        where !line.StartsWith("//", StringComparison.Ordinal) && UnguardedUse().IsMatch(line)
        select $"{file}: use GuardedLogger, TaggedMeter, GuardedActivitySource or GuardedActivity in: {line}");

    [Fact]
    public void Every_logger_in_the_public_API_is_known_to_be_guarded() => Offenders.None(
        from file in Repository.Files("src/", "PublicAPI.Shipped.txt", "PublicAPI.Unshipped.txt")
        from line in Repository.Read(file).Split('\n')
        where LoggerType().IsMatch(line) && !PublicLoggerInputs.Any(input => line.Contains(input, StringComparison.Ordinal))
        select $"Pass this logger to GuardedLogger.Wrap, and list it in this test: {line}");

    [GeneratedRegex(
        """
        (?<!StoreLogMessages)\.CreateLogger\b | \bI?Logger< | <ILogger>\(
        | (?<![.\w])Meter\??(\s\w|\() | \bIMeterFactory\b
        | (?<![.\w]|string\s)ActivitySource\b | \bActivity\.(Current|Start|Stop|Dispose)\b | \b(new|using)\s\(?Activity\b | \.AddException\(
        """,
        RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex UnguardedUse();

    [GeneratedRegex(@"\bILogger\b")]
    private static partial Regex LoggerType();
}
