using System.CommandLine;
using System.Globalization;

namespace RaftKv.Load;

/// <summary>What to measure, from the command line. Where a value is null, each measurement has its own.</summary>
internal sealed class LoadOptions(ParseResult parsed)
{
    private const int PublishedSecondsMin = 20;

    private static readonly Argument<string[]> NamesArgument = new Argument<string[]>("names")
    {
        Description = $"What to measure: {string.Join(", ", Measurements.Names)}",
        HelpName = "NAME",
        DefaultValueFactory = _ => Measurements.Usual,
    }.AcceptOnlyFromAmong(Measurements.Names);

    public string[] Names => parsed.GetRequiredValue(NamesArgument);

    public int Seconds => SecondsOr(PublishedSecondsMin);

    public int Runs => RunsOr(3);

    public int WarmUpSeconds => WarmUpSecondsOr(2);

    public int[]? Rates => parsed.GetValue<int[]?>("--rates") is [_, ..] rates ? [.. rates.Distinct().Order()] : null;

    public int[] Clients => ClientsOr(1, 100, 1000);

    public int Size => Number("--size") ?? 256;

    public int? Keys => Number("--keys");

    public int? Puts => Number("--puts");

    public int? Minutes => Number("--minutes");

    public int? Megabytes => Number("--megabytes");

    public int[]? StoreSizes => parsed.GetValue<int[]?>("--store-sizes") is [_, ..] sizes ? sizes : null;

    public int GroupCount => Number("--groups") ?? 1000;

    public int ReplicaCount => Math.Max(5, Number("--replicas") ?? 20);

    public ServerProgram RaftKv => ServerProgram.RaftKv(Text("--raftkv"));

    /// <summary>Null if it is not installed.</summary>
    public ServerProgram? Etcd => ServerProgram.Etcd(Text("--etcd"));

    /// <summary>For what asks one server: raftkv, unless only etcd is to be measured.</summary>
    public ServerProgram Server =>
        Only == ServerProgram.EtcdName ? Etcd ?? throw new FileNotFoundException("etcd is not on the PATH: name it with --etcd.") : RaftKv;

    /// <summary>The servers to compare: raftkv, and etcd if it is installed, unless only one is to be measured.</summary>
    public ServerProgram[] Servers => Only is null && Etcd is { } etcd ? [RaftKv, etcd] : [Server];

    public string? Only => Text("--only");

    public string[]? Stores => Text("--stores")?.Split(',');

    public string[]? Rows => Text("--rows")?.Split(',');

    public string? Disk => Text("--disk");

    public int? RoundTripMillis => Number("--round-trip");

    public int? FlushMillis => Number("--flush");

    public bool DisablesSpinning => parsed.GetValue<bool>("--no-spin");

    public bool FloodsLeader => parsed.GetValue<bool>("--on-leader");

    public string? Profile => Text("--profile");

    public string? Shop => Text("--shop");

    public string? Release => Text("--release");

    /// <summary>The folder of the release's RaftKv.Hosting and the libraries below it, or null without a release.</summary>
    public string? ReleaseLibraries => Release is { } clone ? ReleaseClone.LibrariesOf(clone, "RaftKv.Hosting") : null;

    public string Directory => Path.GetFullPath(Text("--directory") ?? Path.GetTempPath());

    public bool PrintsThreads => parsed.GetValue<bool>("--threads");

    public bool Writes => parsed.GetValue<bool>("--write");

    /// <summary>The measurement that another process started this one for, and the folder to do it in.</summary>
    public (string Name, string Folder)? Task => Text("--task") is { } folder ? (Path.GetFileName(folder), folder) : null;

    public static RootCommand Command()
    {
        RootCommand command = new("Measures RaftKv beside its peers, and prints each figure with its target.")
        {
            NamesArgument,
            Count("--seconds", "Length of a run (20; steady: 30; costs: 2; groups: 3; overload: 12 to 20; zones: 1)"),
            Count("--runs", "How often a comparison is repeated (3; costs: 5; engine: 15; overload: 1)"),
            Count("--warm-up", "Seconds of load first (2; at most: costs 20, postgres 60, overload 4, zones 10); a non-native server needs 15"),
            Counts("--rates", "Requests a second of the steady load (500)"),
            Counts("--clients", "Callers, each with one request in flight"),
            Count("--size", "Bytes of a value or a proposal (256)"),
            Count("--keys", "How many keys are stored"),
            Count("--puts", "The puts that fill each store in costs (560000); the calls of an import in overload (100000)"),
            Count("--round-trip", "For costs: milliseconds that are added to each round trip between members"),
            Count("--flush", "For costs: milliseconds that are added to each flush of a member; needs cc"),
            new Option<bool>("--no-spin") { Description = "For costs: this build's pool threads do not spin, unlike those of the release" },
            Count("--minutes", "Length of endurance (10, at least 2) and of limits (20)"),
            Count("--megabytes", "Of values in limits (2048), readers (512), backup-encryption (256), and the other backups (1024)"),
            Counts("--store-sizes", "MiB of keys and values in scale (1024,10240)"),
            Count("--groups", "Groups of three members (1000)"),
            Count("--replicas", "Processes that find each other (20, at least 5)"),
            new Option<string>("--raftkv") { Description = "The raftkv program, native or not (that of this build)" },
            new Option<string>("--etcd") { Description = "The etcd program (that on the PATH)" },
            new Option<string>("--only") { Description = "Measure one of the two servers" }
                .AcceptOnlyFromAmong(ServerProgram.RaftKvName, ServerProgram.EtcdName),
            new Option<string>("--stores") { Description = "For ascending, random and local: some of tree,mvcc,lmdb,sqlite,rocksdb" },
            new Option<string>("--rows")
            {
                Description = $"For postgres: some of {string.Join(',', Databases.PostgresComparison.RowNames)}. "
                    + $"For engine: some of {string.Join(',', Storage.EngineCosts.RowNames)}. "
                    + $"For costs: some of {string.Join(',', Databases.MemberCosts.RowNames)}. "
                    + $"For overload: some of {string.Join(',', Overload.Overloads.RowNames)}. "
                    + $"For zones: some of {string.Join(',', Overview.Zones.RowNames)}. "
                    + "For breadth: names from its output, or their beginnings with *",
            },
            new Option<bool>("--on-leader") { Description = "For overload: the leader's replica floods, instead of a follower's" },
            new Option<string>("--disk") { Description = "For postgres: only the real disk, or only 5 ms flushes" }
                .AcceptOnlyFromAmong("real", "slow"),
            new Option<string>("--profile") { Description = "For postgres and member-tls: a folder for RaftKv's CPU profiles; needs perf" },
            new Option<string>("--shop") { Description = "For starts: samples/Orders as a native program" },
            new Option<string>("--release") { Description = "A release's built clone, to measure beside this build; see benchmarks/README.md" },
            new Option<string>("--directory") { Description = "A folder on the disk to be measured (the temporary one)" },
            new Option<bool>("--threads") { Description = "Print the servers' process ids, and a request's time and context switches by thread" },
            new Option<bool>("--write") { Description = "Put the figures into docs/benchmarks.md and README.md" },
            new Option<string>("--task") { Hidden = true },
        };
        command.Validators.Add(result =>
        {
            if (result.GetValue<bool>("--write") && (result.GetResult("--keys") ?? result.GetResult("--size")) is not null)
                result.AddError("The pages state how many keys there are, and how large: use --write without --keys and --size.");
            if (result.GetValue<bool>("--write") && result.GetValue<int?>("--seconds") < PublishedSecondsMin)
                result.AddError($"Shorter runs than {PublishedSecondsMin} s are too noisy to publish: raise --seconds, or leave out --write.");
        });
        return command;
    }

    public int SecondsOr(int usual) => Number("--seconds") ?? usual;

    public int WarmUpSecondsOr(int usual) => Number("--warm-up") ?? usual;

    public int RunsOr(int usual) => Number("--runs") ?? usual;

    public int[] SizesOr(params int[] usual) => Number("--size") is { } size ? [size] : usual;

    public int[] ClientsOr(params int[] usual) => parsed.GetValue<int[]?>("--clients") is [_, ..] clients ? clients : usual;

    private static Option<int?> Count(string name, string description) =>
        new(name) { Description = description, HelpName = "N", CustomParser = result => Positive(result, result.Tokens[0].Value) };

    private static Option<int[]?> Counts(string name, string description) => new(name)
    {
        Description = description,
        HelpName = "N,N,...",
        CustomParser = result => [.. result.Tokens.SelectMany(token => token.Value.Split(',')).Select(text => Positive(result, text))],
    };

    private static int Positive(System.CommandLine.Parsing.ArgumentResult result, string text)
    {
        if (!int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) || number == 0)
            result.AddError($"{result.Argument.Name} takes whole numbers from 1 on, not '{text}'.");
        return number;
    }

    private int? Number(string name) => parsed.GetValue<int?>(name);

    private string? Text(string name) => parsed.GetValue<string>(name);
}
