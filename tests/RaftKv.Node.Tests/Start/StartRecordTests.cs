using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace RaftKv.Node.Tests.Start;

/// <summary>Starts a member on every prepared directory with all settings, and compares the results with starts.txt and the forecasts.</summary>
/// <remarks>
/// RAFTKV_REWRITE=1 rewrites the file. To compare two builds on all pairs of changes, run each with RAFTKV_STARTS set to a file to write.
/// </remarks>
public sealed class StartRecordTests
{
    [Fact, Long, Slow]
    public async Task Every_start_has_the_recorded_outcome_and_order_of_writes()
    {
        string? pairsFile = Environment.GetEnvironmentVariable("RAFTKV_STARTS");
        string[] all = PreparedDirectory.Changes;
        string[][] pairs = pairsFile is null
            ? [["no identity", "no log"], ["no log", "no log.created"], ["second-cluster", "restored"], ["forced", "raise-0"]]
            : [.. all.SelectMany((first, i) => all.Skip(i + 1).Select(second => new[] { first, second }))];
        string[][] changeSets = [[], .. all.Select(change => new[] { change }), .. pairs];

        List<string> record = await RecordAsync([.. PreparedDirectory.Kinds.SelectMany(kind => changeSets.Select(changes => (kind, changes)))]);

        string path = pairsFile ?? RecordPath();
        if (pairsFile is not null || Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
            await File.WriteAllLinesAsync(path, record, TestContext.Current.CancellationToken);
        Assert.Equal(await File.ReadAllLinesAsync(path, TestContext.Current.CancellationToken), record);
    }

    private static string RecordPath([CallerFilePath] string source = "") => Path.Combine(Path.GetDirectoryName(source)!, "starts.txt");

    private static async Task<List<string>> RecordAsync((string Kind, string[] Changes)[] directories)
    {
        ConcurrentDictionary<(int, string), RecordedStart> starts = [];
        await Parallel.ForAsync(0, directories.Length, new ParallelOptions { MaxDegreeOfParallelism = 4 }, async (row, _) =>
        {
            foreach (string settings in RecordedStart.Settings)
                starts[(row, settings)] = await RecordedStart.RunAsync(directories[row].Kind, directories[row].Changes, settings);
        });
        string[] wrongForecasts =
        [
            .. from start in starts
               let directory = directories[start.Key.Item1]
               where start.Value.ForecastError is not null
               select $"{string.Join(", ", [directory.Kind, .. directory.Changes, start.Key.Item2])}: {start.Value.ForecastError}",
        ];
        Assert.True(wrongForecasts.Length == 0, string.Join('\n', wrongForecasts.Order(StringComparer.Ordinal)));
        (List<string> outcomes, List<string> writes) = ([], []);
        List<string> lines = [$"Each cell is outcome/writes, as numbered below. The columns: {string.Join(' ', RecordedStart.Settings)}"];
        foreach ((int row, (string kind, string[] changes)) in directories.Index())
        {
            lines.Add($"{string.Join(", ", [kind, .. changes]),-50}:" + string.Concat(RecordedStart.Settings.Select(settings =>
                $" {Number(outcomes, starts[(row, settings)].Outcome),3}/{Number(writes, starts[(row, settings)].Writes),-3}")).TrimEnd());
        }
        return [.. lines, .. outcomes.Select((text, i) => $"outcome {i}: {text}"), .. writes.Select((text, i) => $"writes {i}: {text}")];
    }

    private static int Number(List<string> known, string text)
    {
        if (!known.Contains(text))
            known.Add(text);
        return known.IndexOf(text);
    }
}
