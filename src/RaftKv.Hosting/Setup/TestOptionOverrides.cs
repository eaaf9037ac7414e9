namespace RaftKv.Hosting.Setup;

/// <summary>Applies the overrides for application tests and builds (in-memory mode and a fake clock), after all other configuration.</summary>
internal static class TestOptionOverrides
{
    public static void Apply(RaftKvOptions options, IServiceProvider services)
    {
        options.LeaseTimeProvider ??= LeaseClockOf(options, services) is var time && time != TimeProvider.System ? time : null;
        ApplyInMemoryMode(options);
    }

    public static void ApplyInMemoryMode(RaftKvOptions options)
    {
        options.InMemory |= DocumentGenerationDetector.IsGenerating;
        if (!options.InMemory)
            return;
        options.Storage = new MemoryDirectory();
        (options.NodeId, options.JoinsExisting, options.MayFound) = (0, false, true);
        options.LogDirectory = options.Members = options.Peers = options.Zone = options.JoinThrough = options.Listen = options.Address = null;
        options.SharedSecret = options.PreviousSharedSecret = options.CertificateFile = options.CertificateKeyFile = options.TrustedRootsFile = null;
        (options.Backup, options.Restore) = (null, null);
        (options.AlsoListen, options.ListenSocket, options.AlternativeAddresses) = (null, null, null);
        (options.PeerSource, options.Certificates, options.OpenTransport, options.OpenLog, options.Connections) = (null, null, null, null, null);
    }

    /// <summary>Returns the clock that expires leases and cache entries.</summary>
    public static TimeProvider LeaseClockOf(RaftKvOptions options, IServiceProvider services) => options.LeaseTimeProvider
        ?? (options.TimeProvider == TimeProvider.System ? services.GetService(typeof(TimeProvider)) as TimeProvider : null)
        ?? options.TimeProvider;
}
