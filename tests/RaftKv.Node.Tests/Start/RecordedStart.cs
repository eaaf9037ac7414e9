using System.Net;
using System.Text.RegularExpressions;
using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Start;

/// <summary>What a start on a <see cref="PreparedDirectory"/> has done.</summary>
/// <param name="Outcome">The error, or the members and the warnings.</param>
/// <param name="Writes">The writes and flushes in the data directory, in order, until the member ran or was refused.</param>
internal sealed partial record RecordedStart(string Outcome, string Writes)
{
    /// <summary>All but the last two leave the log where the directory has it.</summary>
    public static readonly string[] Settings =
        ["alone", "dialable", "two", "three", "joins", "peers", "host", "own-machine", "other-cluster", "other-ID", "LogDirectory", "OpenLog"];

    private static readonly int[] WarningsOfStart = [13, 15, 40, 44];

    /// <summary>How the start differs from its forecast, or null.</summary>
    public string? ForecastError { get; init; }

    public static async Task<RecordedStart> RunAsync(string kind, string[] changes, string settings)
    {
        using TemporaryFolder logDirectory = new();
        using ReservedPort port = new();
        using LineLogger log = new();
        SimulatedDisk disk = new PreparedDirectory(kind, Directory.CreateDirectory(logDirectory.Path).FullName, changes).Disk;
        // The forecast gets a copy, because a simulated disk creates every folder that is opened.
        SimulatedDisk copy = new PreparedDirectory(kind, logDirectory.Path, changes).Disk;
        StartForecast? forecast = ForecastVerifier.Read(copy.Root, logDirectory.Path);
        List<string> writes = [];
        disk.Faults = operation =>
        {
            string write = $"{operation.Kind} {operation.Path}".TrimEnd();
            if (operation.Kind != DiskOperationKind.Read && Thread.CurrentThread.Name == "RaftKv opening" && write != writes.LastOrDefault())
                writes.Add(write);
            return DiskFault.None;
        };
        int members = settings switch { "alone" or "dialable" or "joins" or "peers" => 0, "two" => 2, _ => 3 };
        // These two settings toggle the place, so that a log is also looked for where it is not.
        bool isElsewhere = kind.EndsWith("elsewhere", StringComparison.Ordinal) != (settings == "LogDirectory");
        bool isCustom = kind.EndsWith("custom", StringComparison.Ordinal) != (settings == "OpenLog");
        string outcome = await StartAsync(settings, new RaftNodeOptions
        {
            Storage = disk.Root,
            ClusterId = settings == "other-cluster" ? "other" : "orders",
            NodeId = new NodeId(settings == "other-ID" ? 2 : 1),
            Members = Enumerable.Range(1, members).ToDictionary(id => new NodeId(id), EndPoint (id) => new IPEndPoint(IPAddress.Loopback, id)),
            OpenTransport = settings is "alone" or "peers" ? null : static _ => StandaloneTransport.Instance,
            JoinsExisting = settings == "joins",
            Peers = settings == "peers" ? port.Address.ToString() : null,
            Listen = settings == "peers" ? port.Address : null,
            MayFound = settings != "peers",
            LogDirectory = isElsewhere ? logDirectory.Path : null,
            OpenLog = isCustom ? _ => new SimulatedLogStore(disk.Root) : null,
            LogSegmentBytes = RaftNodeOptions.LogSegmentBytesMin,
            TickInterval = TimeSpan.FromMilliseconds(5),
            StopTimeout = TimeSpan.FromMilliseconds(5),
            LoggerFactory = log,
        });
        outcome += string.Concat(WarningsOfStart.Where(id => log.LinesOf(id).Length > 0).Select(id => $" (event {id})"));
        outcome = outcome.Replace(logDirectory.Path, "LOG", StringComparison.Ordinal).Replace('\\', '/');
        return new RecordedStart(LongNumber().Replace(outcome, "N"), LongNumber().Replace(string.Join(", ", writes), "N"))
        {
            ForecastError = ForecastVerifier.Compare(forecast, settings, outcome, log.LinesOf(16).SingleOrDefault()?.Split("plan: ")[1]),
        };
    }

    private static async Task<string> StartAsync(string settings, RaftNodeOptions options)
    {
        KeyValueStateMachine? store = null;
        IStateMachine Open(IStorageDirectory folder) =>
            settings == "own-machine" ? new ListMachine(folder, 100) : store = KeyValueStateMachine.Open(folder, new());
        try
        {
            await using NodeHost? host = settings == "host" ? await NodeHost.OpenAsync(options) : null;
            await using RaftNode node = await (host?.StartGroupAsync(default, [], Open) ?? RaftNode.StartAsync(options, Open));
            RaftNodeStatus status = node.Status;
            string activity = status.IsRebuilding ? "Rebuilds its state" : status.IsRepairing ? "Repairs its log" : "Runs";
            return $"{activity} with members [{string.Join(' ', status.Raft.Configuration.Members())}]";
        }
        catch (RaftKvException refusal)
        {
            return $"{refusal.Error}: {refusal.Message}";
        }
        finally
        {
            store?.Dispose();
        }
    }

    [GeneratedRegex("[0-9a-f]{12,}")]
    private static partial Regex LongNumber();
}
