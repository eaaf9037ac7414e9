using System.Globalization;
using System.Text;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>A sequence of faults and client actions for a simulated cluster. Together with its seed, it determines the whole run.</summary>
/// <remarks>
/// The text form begins with <c>raftkv-scenario 1</c>, followed by <c>seed</c>, <c>members</c> and <c>run</c> (the microseconds until all faults are
/// healed). <c>build</c>, <c>attests</c>, <c>holds</c>, <c>window</c>, <c>progress</c>, <c>peers</c>, <c>leasereads</c>,
/// <c>unsettled</c>, <c>cache</c> and <c>prepares</c> are optional. Then there is one line <c>at micros words</c> per step.
/// <c>#</c> begins a comment.
/// </remarks>
public sealed class Scenario
{
    /// <summary>The first line.</summary>
    public const string Header = "raftkv-scenario 1";

    private static readonly string[] SettingNames =
    [
        "seed", "members", "run", "layers", "groups", "build", "attests", "holds", "window", "progress", "leasereads", "unsettled", "cache",
        "prepares",
    ];

    private long? _flushMicrosMax;

    /// <summary>The seed for all random choices that the steps leave open.</summary>
    public required ulong Seed { get; init; }

    /// <summary>How many members there are.</summary>
    public required int Members { get; init; }

    /// <summary>How long the steps run before all faults are healed.</summary>
    /// <value>Microseconds.</value>
    public required long RunMicros { get; init; }

    /// <summary>The build that the members start with. Each build supports the log formats of the previous one, and one newer format.</summary>
    /// <value>1 to 3; default 1. Members of the first build do not compare their states.</value>
    public int Build { get; init; } = SimulatedBuildCatalog.FirstBuild;

    /// <summary>How often members compare their states.</summary>
    /// <value>Ticks; default 0: never.</value>
    public int AttestationTicks { get; init; }

    /// <summary>
    /// Whether a newer log format waits until a step, or the final healing, activates it. Until then, any member can be downgraded.
    /// </summary>
    /// <value>Default false: the leader activates it.</value>
    public bool HoldsFormat { get; init; }

    /// <summary>Entry bytes that a member keeps in memory.</summary>
    /// <value>Bytes; default 1 MiB. With a small window, entries for lagging members are read from the log.</value>
    public long EntryWindowBytes { get; init; } = SimulatedClusterOptions.DefaultEntryWindowBytes;

    /// <summary>The optional features and limits that are enabled. The text form is <c>layers</c> with the sum of the flags.</summary>
    internal StoreFeatures StoreFeatures { get; set; }

    /// <inheritdoc cref="SimulatedClusterOptions.ExtraGroupCount"/>
    internal int ExtraGroupCount { get; set; }

    /// <summary>
    /// Whether <see cref="ProgressUnderFaultsChecker"/> runs. The faults must then leave a quorum unaffected. As text it is <c>progress 1</c>.
    /// </summary>
    internal bool RequiresProgress { get; set; }

    /// <inheritdoc cref="SimulatedClusterOptions.Peers"/>
    internal PeersSettings? Peers { get; set; }

    /// <inheritdoc cref="SimulatedClusterOptions.LeaseReads"/>
    internal bool LeaseReads { get; set; }

    /// <summary>See <see cref="FaultTracker.AllowsUnsettledDamage"/>. As text it is <c>unsettled 1</c>.</summary>
    internal bool AllowsUnsettledDamage { get; set; }

    /// <summary>The size of each store's cache, or 0 for the workload's default. As text it is <c>cache</c>.</summary>
    internal long CacheBytes { get; set; }

    /// <summary>See <see cref="SimulatedClusterOptions.HasLogReserve"/>. As text it is <c>prepares 1</c>.</summary>
    internal bool HasLogReserve { get; init; }

    /// <summary>The longest time that a <c>flush</c> step makes a flush take.</summary>
    internal long FlushMicrosMax => _flushMicrosMax ??= Steps.Select(step => step.Words.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        .Select(words => words is ["flush", _, var micros] ? long.Parse(micros, CultureInfo.InvariantCulture) : 0).DefaultIfEmpty().Max();

    /// <summary>The steps, ascending by time.</summary>
    public required IReadOnlyList<ScenarioStep> Steps { get; init; }

    /// <summary>Returns a copy with different steps.</summary>
    public Scenario With(IReadOnlyList<ScenarioStep> steps) => With(RunMicros, steps);

    /// <summary>Returns a copy with a different duration and different steps.</summary>
    public Scenario With(long runMicros, IReadOnlyList<ScenarioStep> steps) => new()
    {
        Seed = Seed,
        Members = Members,
        StoreFeatures = StoreFeatures,
        ExtraGroupCount = ExtraGroupCount,
        RequiresProgress = RequiresProgress,
        Peers = Peers,
        LeaseReads = LeaseReads,
        AllowsUnsettledDamage = AllowsUnsettledDamage,
        CacheBytes = CacheBytes,
        HasLogReserve = HasLogReserve,
        RunMicros = runMicros,
        Build = Build,
        AttestationTicks = AttestationTicks,
        HoldsFormat = HoldsFormat,
        EntryWindowBytes = EntryWindowBytes,
        Steps = steps,
    };

    /// <inheritdoc/>
    public override string ToString()
    {
        StringBuilder text = new();
        text.Append(CultureInfo.InvariantCulture, $"{Header}\nseed {Seed}\nmembers {Members}\nrun {RunMicros}\n");
        if (Build != SimulatedBuildCatalog.FirstBuild)
            text.Append(CultureInfo.InvariantCulture, $"build {Build}\n");
        if (ExtraGroupCount > 0)
            text.Append(CultureInfo.InvariantCulture, $"groups {ExtraGroupCount}\n");
        if (StoreFeatures != StoreFeatures.None)
            text.Append(CultureInfo.InvariantCulture, $"layers {(int)StoreFeatures}\n");
        if (RequiresProgress)
            text.Append("progress 1\n");
        if (Peers is not null)
            text.Append(CultureInfo.InvariantCulture, $"peers {Peers}\n");
        if (LeaseReads)
            text.Append("leasereads 1\n");
        if (AllowsUnsettledDamage)
            text.Append("unsettled 1\n");
        if (CacheBytes > 0)
            text.Append(CultureInfo.InvariantCulture, $"cache {CacheBytes}\n");
        if (HasLogReserve)
            text.Append("prepares 1\n");
        if (AttestationTicks > 0)
            text.Append(CultureInfo.InvariantCulture, $"attests {AttestationTicks}\n");
        if (HoldsFormat)
            text.Append("holds 1\n");
        if (EntryWindowBytes != SimulatedClusterOptions.DefaultEntryWindowBytes)
            text.Append(CultureInfo.InvariantCulture, $"window {EntryWindowBytes}\n");
        foreach (ScenarioStep step in Steps)
            text.Append(CultureInfo.InvariantCulture, $"{step}\n");
        return text.ToString();
    }

    /// <summary>Reads what <see cref="ToString"/> wrote.</summary>
    /// <exception cref="FormatException">The text is not a valid scenario. The message includes the line.</exception>
    public static Scenario Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        Dictionary<string, string> settings = [];
        List<ScenarioStep> steps = [];
        string[] lines = text.Split('\n');
        bool hasHeader = false;
        PeersSettings? peers = null;
        for (int i = 0; i < lines.Length; i++)
        {
            string line = lines[i].Trim();
            if (line.Length == 0 || line[0] == '#')
                continue;
            if (!hasHeader && line != Header)
                throw new FormatException($"Line {i + 1}: a scenario must begin with '{Header}'.");
            string[] words = line.Split(' ', 3, StringSplitOptions.RemoveEmptyEntries);
            if (!hasHeader)
                hasHeader = true;
            else if (words is ["at", var timeText, var stepText] && long.TryParse(timeText, CultureInfo.InvariantCulture, out long micros))
                steps.Add(new ScenarioStep(micros, stepText));
            else if (words is ["peers", _, ..])
                peers = PeersSettings.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..]);
            else if (words is [var name, _] && SettingNames.Contains(name))
                settings[words[0]] = words[1];
            else
                throw new FormatException($"Line {i + 1}: '{line}' is neither a setting nor a step.");
        }
        return new Scenario
        {
            Seed = ParseSetting<ulong>(settings, "seed"),
            Members = ParseSetting<int>(settings, "members"),
            StoreFeatures = settings.ContainsKey("layers") ? (StoreFeatures)ParseSetting<int>(settings, "layers") : StoreFeatures.None,
            ExtraGroupCount = settings.ContainsKey("groups") ? ParseSetting<int>(settings, "groups") : 0,
            RequiresProgress = settings.ContainsKey("progress") && ParseSetting<int>(settings, "progress") != 0,
            Peers = peers,
            LeaseReads = settings.ContainsKey("leasereads") && ParseSetting<int>(settings, "leasereads") != 0,
            AllowsUnsettledDamage = settings.ContainsKey("unsettled") && ParseSetting<int>(settings, "unsettled") != 0,
            CacheBytes = settings.ContainsKey("cache") ? ParseSetting<long>(settings, "cache") : 0,
            HasLogReserve = settings.ContainsKey("prepares") && ParseSetting<int>(settings, "prepares") != 0,
            RunMicros = ParseSetting<long>(settings, "run"),
            Build = settings.ContainsKey("build") ? ParseSetting<int>(settings, "build") : SimulatedBuildCatalog.FirstBuild,
            AttestationTicks = settings.ContainsKey("attests") ? ParseSetting<int>(settings, "attests") : 0,
            HoldsFormat = settings.ContainsKey("holds") && ParseSetting<int>(settings, "holds") != 0,
            EntryWindowBytes = settings.ContainsKey("window")
                ? ParseSetting<long>(settings, "window")
                : SimulatedClusterOptions.DefaultEntryWindowBytes,
            Steps = [.. steps.OrderBy(step => step.AtMicros)],
        };
    }

    /// <summary>Returns a copy with more steps. They follow the existing steps of the same time.</summary>
    internal Scenario WithAdded(IEnumerable<ScenarioStep> steps) => With([.. Steps.Concat(steps).OrderBy(static step => step.AtMicros)]);

    private static T ParseSetting<T>(Dictionary<string, string> settings, string name)
        where T : IParsable<T> =>
        settings.TryGetValue(name, out string? text) && T.TryParse(text, CultureInfo.InvariantCulture, out T? value)
            ? value
            : throw new FormatException($"The scenario's setting '{name}' is missing or invalid.");
}
