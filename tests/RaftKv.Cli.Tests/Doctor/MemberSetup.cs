namespace RaftKv.Cli.Tests.Doctor;

/// <summary>What a member is started with, to plant a trouble.</summary>
internal sealed record MemberSetup
{
    /// <summary>Where its directory is made, if not with the others.</summary>
    public string? Disk { get; init; }

    /// <summary>The size from which on puts are refused.</summary>
    public long QuotaBytes { get; init; }

    public string? BackupFolder { get; init; }

    /// <summary>Applications use these among each other, servers also for clients.</summary>
    public CertificateFolder? Certificates { get; init; }

    /// <summary>How much longer each flush takes.</summary>
    public TimeSpan FlushDelay { get; init; }

    /// <summary>How many flushes of each thread are spared that.</summary>
    public int QuickFlushes { get; init; }
}
