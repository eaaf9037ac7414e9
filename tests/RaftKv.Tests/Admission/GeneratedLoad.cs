using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Tests.Admission;

/// <summary>A steady load with an optional burst, on a cluster whose latency changes between a low and a high value.</summary>
internal sealed record GeneratedLoad(
    string Writer, string[] Kinds, int ValueBytes, double PerSecond, int BurstCount, string Change, double LowSeconds, double HighSeconds, ulong Seed)
{
    /// <summary>Three writers whose links slow down. A follower's write passes four links, and the leader's passes two.</summary>
    public const string DistantMembers = "distant members";

    private const double ChangeAt = 2;
    private const double RampSeconds = 3;

    private static readonly string[] Changes = ["rise", "ramp", "fall", "jitter"];
    private static readonly string[] StoreKinds = ["put", "expiring put", "transaction", "enqueue", "deletion"];
    private static readonly PutOptions Expiring = new() { TimeToLive = TimeSpan.FromHours(1) };

    public bool CommitsOnFollowers { get; init; } = true;

    /// <summary>One timeout after the last change.</summary>
    public double SettledAt => ChangeAt + (Change == "ramp" ? RampSeconds : 0) + AdmissionWorld.TimeoutSeconds;

    // The client's latency is that of its link, and the others' that of the disks.
    private bool DelaysLink => Writer == "client" && Seed % 2 == 0;

    public static GeneratedLoad Draw(string writer, SplittableRandom random)
    {
        int valueBytes = (int)DrawBetween(100, 40_000);
        string change = Changes[random.Next(Changes.Length)];
        // A load that begins at the high latency is a burst too. With group commit, the latency is two flushes.
        bool hasBurst = random.Chance(0.3);
        double highSeconds = DrawBetween(0.05, hasBurst || change == "fall" ? AdmissionWorld.TimeoutSeconds / 20 : 1.2);
        string[] kinds = writer == "store" ? [.. Enumerable.Range(0, 2).Select(_ => StoreKinds[random.Next(StoreKinds.Length)])] : [writer];
        return new(
            writer, kinds, valueBytes, Math.Min(DrawBetween(20, 300), 1e6 / valueBytes),
            hasBurst ? (int)Math.Min(DrawBetween(100, 2000), 4e6 / valueBytes) : 0, change, DrawBetween(0.001, 0.05), highSeconds,
            random.NextUInt64());

        double DrawBetween(double low, double high) => low * Math.Pow(high / low, random.Next(1000) / 1000.0);
    }

    public GeneratedLoad Eased()
    {
        Assert.True(PerSecond > 1, $"The cluster cannot carry even this load: {this}");
        return this with { PerSecond = PerSecond * 0.7, BurstCount = BurstCount / 2, HighSeconds = HighSeconds * 0.6 };
    }

    public AdmissionWorld Run(bool hasAdmission)
    {
        int members = Seed % 3 == 0 || Writer is "members" or DistantMembers ? 3 : 1;
        AdmissionWorld world = new(members, hasAdmission, usesFollower: Seed % 3 == 0 && Seed % 5 < 3, commitsOnFollowers: CommitsOnFollowers);
        SplittableRandom jitter = new(Seed);
        byte[] value = new byte[ValueBytes];
        world.Repeat(5, SettledAt + 2, step =>
        {
            double seconds = LowSeconds + ((HighSeconds - LowSeconds) * HighShareAt(step / 5.0, jitter));
            if (DelaysLink)
                world.ClientRoundTripSeconds = 2 * seconds;
            else if (Writer == DistantMembers)
                world.SetLinkDelaySeconds(seconds / 2);
            else
                world.SetFlushSeconds(seconds);
        });
        world.Repeat(PerSecond, SettledAt + 2, _ => StartCall(world, value));
        for (int count = 0; count < BurstCount; count++)
            world.At(ChangeAt, () => StartCall(world, value));
        world.Run();
        return world;
    }

    public override string ToString() =>
        $"{PerSecond:0}/s and a burst of {BurstCount} ({string.Join(", ", Kinds)}) of {ValueBytes} bytes; "
        + $"{Change} between {LowSeconds:0.000} and {HighSeconds:0.000} s on the {(DelaysLink || Writer == DistantMembers ? "link" : "disks")}.";

    private double HighShareAt(double seconds, SplittableRandom jitter) => Change switch
    {
        "fall" => seconds < ChangeAt ? 1 : 0,
        _ when seconds < ChangeAt => 0,
        "ramp" => Math.Min(1, (seconds - ChangeAt) / RampSeconds),
        "jitter" => jitter.Next(100) / 100.0,
        _ => 1,
    };

    private void StartCall(AdmissionWorld world, byte[] value)
    {
        int number = world.Calls.Count;
        byte[] key = KeyRange.ToUtf8($"{number}");
        _ = Kinds[number % Kinds.Length] switch
        {
            "object" => world.Track(world.Object.ExecuteAsync(new CommandLog.Append(number, ValueBytes))),
            "node" => world.Track(world.ProposeAsync(Operation.Put(key, value))),
            // The members have five, two and one of eight calls.
            "members" or DistantMembers => world.Track(world.AllStores[(number % 8) switch { < 5 => 0, < 7 => 1, _ => 2 }].PutAsync(key, value)),
            "client" => world.Track(world.Client.PutAsync(key, value)),
            "expiring put" => world.Track(world.Store.PutAsync(key, value, Expiring)),
            "transaction" => world.Track(world.Store.TransactAsync(Transaction.Always(Operation.Put(key, value)))),
            "enqueue" => world.Track(world.Store.Queues.EnqueueAsync("work", value)),
            "deletion" => world.Track(world.Store.DeleteAsync($"{number - 1}")),
            _ => world.Track(world.Store.PutAsync(key, value)),
        };
    }
}
