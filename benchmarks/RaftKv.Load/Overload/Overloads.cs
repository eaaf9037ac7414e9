using System.Diagnostics;
using RaftKv.Load.Databases;

namespace RaftKv.Load.Overload;

/// <summary>Three replicas receive more calls than their cluster can complete, while each holds a lock, a leadership and a queue item.</summary>
internal sealed class Overloads : IMeasurement
{
    public const int LinkBytesPerSecond = 100_000_000 / 8;

    // Longer than the time to live of a hold, so that delayed renewals lose it.
    private const int MultipleSeconds = 12;

    private static readonly Target ImportTarget = Target.RatioAtLeast(0.9) with { Peer = MemberCosts.Release };

    private static readonly OverloadRow[] Rows =
    [
        new("put"),
        new("expiring", CallKind.Expiring),
        new("enqueue", CallKind.Enqueue),
        new("transaction", CallKind.Transaction),
        new("delete", CallKind.Delete),
        new("counter", CallKind.Counter),
        new("command", CallKind.Command),
        new("ranges", CallKind.Range),
        new("spike", Seconds: 20, PerSecond: 500),
        new("spike-cancel", Seconds: 20, PerSecond: 500, Cancels: true),
        new("spike-all", Seconds: 15, PerSecond: 400, AllFlood: true),
        new("spike-60s", Seconds: 20, PerSecond: 500, RequestTimeout: TimeSpan.FromSeconds(60)),
        .. from multiple in (int[])[2, 5, 10]
           from cancels in (bool[])[false, true]
           select new OverloadRow($"x{multiple}{(cancels ? "-cancel" : "")}", Seconds: MultipleSeconds, Multiple: multiple, Cancels: cancels),
        new("client-put", UsesClient: true),
        new("client-spike", Seconds: 15, PerSecond: 500, UsesClient: true),
    ];

    public static IEnumerable<string> RowNames =>
        Rows.SelectMany(static row => (string[])[row.Group, row.Name]).Distinct().Concat(NarrowingLinks.RowNames);

    public string Name => "overload";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        string[] names = options.Rows ?? [.. RowNames];
        if (names.Except(RowNames).FirstOrDefault() is { } unknown)
            throw new ArgumentException($"--rows takes some of {string.Join(',', RowNames)}, not '{unknown}'.");
        List<Figure> figures = [];
        foreach (OverloadRow[] rows in Rows.Where(row => names.Contains(row.Name) || names.Contains(row.Group))
            .GroupBy(static row => (row.UsesClient, row.UsesLink, row.RequestTimeout), static (_, group) => group.ToArray()))
        {
            Subject[] subjects = [.. SubjectsOf(rows[0], options)];
            foreach (Subject subject in Enumerable.Repeat(subjects, options.RunsOr(1)).SelectMany(static round => round))
            {
                // Rows share a cluster, to save its warm-up. If a row fails, the remaining rows get a new cluster.
                for (Queue<OverloadRow> pending = new(rows); pending.Count > 0;)
                {
                    string folder = Directory.CreateDirectory(Path.Combine(directory, "cluster")).FullName;
                    try
                    {
                        await MeasureAsync(subject, pending, options, folder, figures);
                    }
                    catch (Exception e) when (e is IOException or TimeoutException or InvalidOperationException && pending.Count > 0)
                    {
                        figures.Add(Figure.Failure(pending.Dequeue().Name + subject.Suffix, e.Message));
                        Console.WriteLine(figures[^1].Line());
                    }
                    Directory.Delete(folder, recursive: true);
                }
            }
            if (subjects is [var own, var other])
                figures.AddRange(own.ImportRates.Beside(other.ImportRates));
        }
        foreach (string row in NarrowingLinks.RowNames.Intersect(names))
            figures.Add(await NarrowingLinks.MeasureAsync(row, options.RunsOr(1), directory));
        return figures;
    }

    private static IEnumerable<Subject> SubjectsOf(OverloadRow row, LoadOptions options)
    {
        Subject own = new("", AppContext.BaseDirectory, Server: null);
        if (!row.UsesClient)
            return options.ReleaseLibraries is { } libraries ? [own, new Subject(" (release)", libraries, Server: null)] : [own];
        return (row.UsesLink ? options.Servers : [options.Server])
            .Select(server => own with { Server = server, Suffix = server.Name == ServerProgram.EtcdName ? " (etcd)" : "" });
    }

    private static async Task MeasureAsync(Subject subject, Queue<OverloadRow> pending, LoadOptions options, string directory, List<Figure> figures)
    {
        Stopwatch clock = Stopwatch.StartNew();
        using DelayedLinks? links = pending.Peek().UsesLink ? new(TimeSpan.Zero, LinkBytesPerSecond) : null;
        using ServerCluster? servers = subject.Server is { } program
            ? await ServerCluster.StartAsync(program, Path.Combine(directory, "servers"), new ClusterSetup { Links = links })
            : null;
        string address = servers is null
            ? Loopback.FreePeers(Deployment.Processes)
            : string.Join(',', servers.Members.Select(static member => member.Address));
        string[] timeoutSetting = pending.Peek().RequestTimeout is { } timeout ? [$"--RaftKv:RequestTimeout={timeout}"] : [];
        using Deployment replicas = new(Deployment.Embedded)
        {
            Command = OverloadReplica.Command,
            Libraries = subject.Libraries,
            Settings = servers is null ? [RaftKvBackend.NoHandlers, RaftKvBackend.MembersSetting(address, links), .. timeoutSetting] : [],
        };
        await replicas.StartAsync(address, directory);
        OverloadDriver driver = new(replicas, servers, options);
        for (; pending.TryPeek(out OverloadRow? row); pending.Dequeue())
        {
            OverloadResult result = await driver.MeasureAsync(row);
            string label = row.Name + subject.Suffix;
            Console.WriteLine(string.Join("\n  ", result.Lines().Prepend($"{label}, {clock.Elapsed.TotalSeconds:0} s")));
            clock.Restart();
            if (row.IsImport)
                subject.ImportRates.Add($"{row.Name}: useful writes", result.UsefulRate, "/s", ImportTarget);
            Figure figure = result.ToFigure(label);
            figures.Add(subject.Suffix.Length == 0 ? figure : figure with { Target = "", Passes = null });
        }
    }

    // The suffix marks the rows of a system that is measured only for comparison.
    private sealed record Subject(string Suffix, string Libraries, ServerProgram? Server)
    {
        public Readings ImportRates { get; } = new(Suffix.Length == 0 ? Deployment.Embedded : MemberCosts.Release);
    }
}
