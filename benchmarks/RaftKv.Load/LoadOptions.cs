using System.Globalization;

namespace RaftKv.Load;

/// <summary>What to measure, from the command line.</summary>
internal sealed class LoadOptions
{
    public static string Help => $"""
        Measures three members in one process over loopback, writes durable before they are acknowledged.

          NAME ...            what to measure (default all): {Measurements.Names}
          --clients N,N,...   concurrent clients, each with one request under way (default 1,100,1000)
          --seconds N         length of each measurement (default 3)
          --size N            bytes of a proposal (default 256)
          --groups N          groups of three members (default 1000)
          --replicas N        processes that find each other, 5 or more (default 20)
          --runs N            how often a comparison is repeated (default 3)
          --warm-up N         seconds of load on a server before it is measured (default 2)
          --rates N,N,...     requests a second of the steady load (default 500)
          --keys N            how many keys are stored (default: as the measurement says)
          --raftkv PATH       the raftkv program, native or not (default: that of this build)
          --only NAME         measure only raftkv or only etcd
          --threads           print the servers' process ids, and time and context switches for a request by thread
          --etcd PATH         the etcd program to compare with (default: etcd, if it is installed)
          --directory PATH    where the logs are written (default: a temporary directory)
          --document PATH     the page whose section is replaced, as docs/benchmarks.md (default: none)
        """;

    public List<string> Chosen { get; } = [];

    public int[] Clients { get; private set; } = [1, 100, 1000];

    public int Seconds { get; private set; } = 3;

    public int Size { get; private set; } = 256;

    public int GroupCount { get; private set; } = 1000;

    public int ReplicaCount { get; private set; } = 20;

    public int Runs { get; private set; } = 3;

    public int WarmUpSeconds { get; private set; } = 2;

    public int[] Rates { get; private set; } = [500];

    public int? Keys { get; private set; }

    public bool PrintsThreads { get; private set; }

    public string? Only { get; private set; }

    public ServerProgram RaftKv { get; private set; } = ServerProgram.RaftKv(null);

    /// <summary>Null if it is not installed.</summary>
    public ServerProgram? Etcd { get; private set; } = ServerProgram.Etcd(null);

    public string? Directory { get; private set; }

    public string? Document { get; private set; }

    /// <summary>Which member this process is, when another one started it to be one; else 0.</summary>
    public int MemberId { get; private set; }

    /// <summary>How long it waits for a leader then.</summary>
    public int ElectionTicks { get; private set; }

    /// <summary>The addresses of all members then.</summary>
    public string[] Addresses { get; private set; } = [];

    /// <summary>Which replica this process is, when another one started it to be one; else 0.</summary>
    public int Replica { get; private set; }

    /// <summary>Reads the command line; null when it asks for help or is wrong.</summary>
    public static LoadOptions? Parse(string[] arguments)
    {
        LoadOptions options = new();
        for (int i = 0; i < arguments.Length; i++)
        {
            string name = arguments[i];
            if (Measurements.Exists(name))
                options.Chosen.Add(name);
            else if (name == "--threads")
                options.PrintsThreads = true;
            else if (i + 1 == arguments.Length || !options.Set(name, arguments[++i]))
                return null;
        }
        return options;
    }

    private bool Set(string name, string value)
    {
        switch (name)
        {
            case "--clients":
                Clients = [.. value.Split(',').Select(Number)];
                return true;
            case "--seconds":
                Seconds = Number(value);
                return true;
            case "--size":
                Size = Number(value);
                return true;
            case "--groups":
                GroupCount = Number(value);
                return true;
            case "--replicas":
                ReplicaCount = Number(value);
                return ReplicaCount >= 5;
            case "--etcd":
                Etcd = ServerProgram.Etcd(value);
                return true;
            case "--raftkv":
                RaftKv = ServerProgram.RaftKv(value);
                return true;
            case "--only":
                Only = value;
                return value is ServerProgram.RaftKvName or ServerProgram.EtcdName;
            case "--runs":
                Runs = Number(value);
                return Runs > 0;
            case "--warm-up":
                WarmUpSeconds = Number(value);
                return true;
            case "--rates":
                Rates = [.. value.Split(',').Select(Number)];
                return true;
            case "--keys":
                Keys = Number(value);
                return true;
            case "--directory":
                Directory = value;
                return true;
            case "--document":
                Document = value;
                return true;
            case "--replica":
                Replica = Number(value);
                return true;
            case "--member":
                string[] parts = value.Split(',');
                (MemberId, ElectionTicks, Addresses) = (Number(parts[0]), Number(parts[1]), parts[2..]);
                return true;
            default:
                return false;
        }
    }

    private static int Number(string text) => int.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);
}
