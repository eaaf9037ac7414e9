using System.Buffers.Text;
using System.Globalization;

namespace RaftKv.Hosting.Jobs;

/// <summary>The keys of a job (docs/format.md).</summary>
internal sealed record JobKeys(string Name, string Prefix = JobKeys.RootPrefix)
{
    /// <summary>The prefix of all jobs, unless the application has chosen another.</summary>
    public const string RootPrefix = WorkPrefix.DefaultValue + "jobs/";

    public KeyRange AllKeys => KeyRange.Prefix($"{Prefix}{Name}/");

    public string StateKey => $"{Prefix}{Name}/state";

    public string PausedKey => $"{Prefix}{Name}/paused";

    /// <summary>Holds the due time of an extra run, until that run is completed.</summary>
    public string ManualTriggerKey => $"{Prefix}{Name}/trigger";

    /// <summary>The service name under which the job's replicas register.</summary>
    public string ReplicaServiceName => $"{Prefix}{Name}/replicas";

    public static string FormatTime(DateTimeOffset time) => time.ToString("O", CultureInfo.InvariantCulture);

    /// <summary>Reads the time that a registration or a trigger begins with.</summary>
    public static DateTimeOffset? ParseLeadingTime(KeyValue? pair) =>
        pair is not null && Utf8Parser.TryParse(pair.Value.Span, out DateTimeOffset time, out _, 'O') ? time : null;

    /// <summary>Reads the replica's name from its registration.</summary>
    public static string ReplicaNameOf(KeyValue registration) => registration.LenientValueText.Split(' ', 2)[^1];
}
