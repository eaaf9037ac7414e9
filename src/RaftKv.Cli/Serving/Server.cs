using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Logs;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Takeover;
using RaftKv.Etcd;
using RaftKv.Node.Start;
using RaftKv.Node.Transport;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Cli;

/// <summary>Runs one member and its API, from startup to shutdown.</summary>
internal sealed class Server(ServerSettings settings, JsonLogger log, CancellationToken stopToken)
{
    /// <returns>The process's exit code.</returns>
    public async Task<int> RunAsync()
    {
        try
        {
            // Validate the cluster flags first, so that a rejected first start leaves no directory behind.
            if (!Directory.Exists(settings.DataDirectory))
                _ = settings.InitialCluster;
            OwnerOnlyFiles.CreateDirectory(settings.DataDirectory);
            using (IStorageDirectory dataDirectory = OsDirectory.OpenReadOnly(settings.DataDirectory))
                ForeignDataDirectoryGuard.ThrowIfLocalStore(dataDirectory);
            using LibraryLoggerProvider loggerProvider = new(log, TimeProvider.System);
            using ILoggerFactory loggerFactory = LoggerFactory.Create(
                logging => ClientApiHostBuilder.AddLogFilters(logging.AddProvider(loggerProvider)));
            using IDisposable? tracing = settings.Tracing?.StartExportingTraces();
            LogStartup();
            ICertificateSource? certificates = settings.Tls.CreatePeerCertificateSource(
                settings.PeerUrlResolver, GuardedLogger.Create(loggerFactory, typeof(PemCertificateSource).FullName!));
            EtcdTls? clientTls = settings.Tls.CreateTlsForClients();
            ClientPortBinder portBinder = new(settings, clientTls);
            await using StartupProbeServer probeServer = new(settings, portBinder, loggerFactory, log);
            await probeServer.OpenMetricsPortsAsync().ConfigureAwait(false);
            await new EtcdDirectoryImporter(settings, certificates, log).ImportUnlessStoreIsNewerAsync(probeServer.OpenClientPortsAsync)
                .ConfigureAwait(false);
            MemberIdentity identity = await MemberIdentityResolver.ResolveAsync(settings, certificates, log).ConfigureAwait(false);
            if (settings.ForcesNewCluster)
                log.Warn("this member is now a cluster of its own, even if this start fails; remove --force-new-cluster before you add members");
            IReadOnlyList<EtcdMember> initialMembers = settings.InitialMembers(identity);
            foreach (EtcdMember initialMember in initialMembers.Where(
                initialMember => identity.FounderUrls is not null || initialMember.Id > long.MaxValue))
                log.MemberIdRewriter.Register(initialMember.Id);
            KeyValueStoreOptions options = settings.CreateStoreOptions(identity, certificates, loggerFactory);
            if (settings.WalDirectory is not null && options.LogDirectory is null)
                WarnWalDirUnused();
            if (options.Restore is not null)
                await probeServer.OpenClientPortsAsync().ConfigureAwait(false);
            await using KeyValueStore store = await KeyValueStore.OpenAsync(options, stopToken).ConfigureAwait(false);
            // Use the store's peer URLs before the initial ones, because an initial member's URL may have switched to TLS since the bootstrap.
            settings.PeerUrlResolver.UseUrlsFromStore(store);
            settings.PeerUrlResolver.AddFallbackUrls(initialMembers);
            await loggerProvider.UseStoreForMemberIdsAsync(store).ConfigureAwait(false);
            store.Diagnostics.NameOf = log.MemberIdRewriter.FormatAsEtcdId;
            if (clientTls is not null)
                store.Diagnostics.AddCertificates("clients", () => ReadCertificates(clientTls));
            await using WebApplication app = ClientApiHostBuilder.Build(settings, store, initialMembers, portBinder, probeServer, loggerFactory);
            return await ServeAsync(store, app, probeServer, loggerProvider).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stopToken.IsCancellationRequested)
        {
            return 0;
        }
        catch (RaftKvException e) when (e.Error == RaftKvError.Removed)
        {
            return ReportFailureAndGetExitCode(e);
        }
        catch (Exception e) when (e is RaftKvException or IOException or UnauthorizedAccessException or CryptographicException or SocketException
            or StorageException)
        {
            log.Fatal("failed to start etcd", ("error", DescribeStartupError(e)));
            return 1;
        }
    }

    // Returns the server's certificates and the CA that expires last. An old CA may stay in the file after a renewal.
    private static X509Certificate2Collection ReadCertificates(EtcdTls tls)
    {
        X509Certificate2Collection serverCertificates = [];
        X509Certificate2Collection roots = [];
        serverCertificates.ImportFromPemFile(tls.CertificateFile);
        if (tls.TrustedRootsFile is not null)
            roots.ImportFromPemFile(tls.TrustedRootsFile);
        return [.. serverCertificates, .. roots.OrderBy(root => root.NotAfter).TakeLast(1)];
    }

    private void WarnWalDirUnused()
    {
        string remedy = WalDirectoryLocator.GetLogSubfolderPath(settings.DataDirectory, settings.WalDirectory) is { } folder
            ? $"to move it there, create the folder {folder} and restart the server"
            : "specify a directory outside the member's own files";
        log.Warn($"the log stays in the data directory although --wal-dir is given; {remedy}", ("wal-dir", settings.WalDirectory!));
    }

    private void LogStartup()
    {
        log.Info("starting an etcd server", ("etcd-version", settings.ReportedEtcdVersion), ("raftkv-version", VersionText.ProductVersion),
            ("name", settings.MemberName), ("data-dir", settings.DataDirectory));
        foreach ((string flag, int effectiveValue) in settings.ClampedFlags)
            log.Warn($"--{flag} is above this server's limit; requests beyond the limit are refused", ("limit", effectiveValue));
        string[] ignoredSettings = [.. settings.IgnoredSettings.GroupBy(setting => setting.Reason, setting => setting.Name)
            .Select(group => $"{string.Join(", ", group)}: {group.Key}")];
        if (ignoredSettings.Length > 0)
            log.Warn("these settings have no effect", ("settings", ignoredSettings));
    }

    // Probes and metrics are served from the start, because a member that is waiting for the others is still alive.
    private async Task<int> ServeAsync(KeyValueStore store, WebApplication app, StartupProbeServer probeServer, LibraryLoggerProvider loggerProvider)
    {
        IHostApplicationLifetime lifetime = app.Services.GetRequiredService<IHostApplicationLifetime>();
        using ShutdownSignalHandler signalHandler = new(signal =>
        {
            log.Info("received signal; shutting down", ("signal", signal));
            lifetime.StopApplication();
        });
        using CancellationTokenRegistration stopRegistration = stopToken.Register(lifetime.StopApplication);
        try
        {
            await app.StartAsync().ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (lifetime.ApplicationStopping.IsCancellationRequested)
        {
            return 0;
        }
        await probeServer.DisposeAsync().ConfigureAwait(false);
        log.Info("now serving peer/client/metrics", ("local-member-id", store.Status.NodeId));
        foreach (ClientListenAddress listenAddress in settings.ClientListenAddresses.Where(
            listenAddress => listenAddress.TrafficKind == ClientListenAddress.MetricsTraffic))
            log.Info("serving metrics", ("address", listenAddress.Address));
        Task shutdownRequested = Task.WhenAny(
            Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lifetime.ApplicationStopping), store.Completion);
        Task apiReadyTask = app.WaitUntilEtcdApiServesAsync();
        if (await Task.WhenAny(apiReadyTask, shutdownRequested).ConfigureAwait(false) == apiReadyTask && apiReadyTask.IsCompletedSuccessfully)
        {
            await loggerProvider.LoadMemberIdsAsync().ConfigureAwait(false);
            await ReportWhenReadyAsync(store, shutdownRequested).ConfigureAwait(false);
        }
        await shutdownRequested.ConfigureAwait(false);
        bool hasFailed = store.Completion.IsFaulted;
        SystemdNotifier.Send("STOPPING=1");
        // Members that stop together then keep their quorum until all have drained and the last backup is saved.
        _ = store.PrepareStopAsync(ClientApiHostBuilder.ShutdownTimeout);
        using (CancellationTokenSource timeout = new(ClientApiHostBuilder.ShutdownTimeout, TimeProvider.System))
            await app.StopAsync(timeout.Token).ConfigureAwait(false);
        await store.DisposeAsync().ConfigureAwait(false);
        log.Info("closed etcd server", ("name", settings.MemberName), ("data-dir", settings.DataDirectory));
        return hasFailed ? ReportFailureAndGetExitCode(store.Completion.Exception?.InnerException) : 0;
    }

    // A rolling restart under systemd stops the next member when this member reports ready. So report ready only once this member is part of the
    // quorum.
    private async Task ReportWhenReadyAsync(KeyValueStore store, Task shutdownRequested)
    {
        while (!store.Status.IsReady && !shutdownRequested.IsCompleted)
        {
            await shutdownRequested.WaitAsync(TimeSpan.FromMilliseconds(20), TimeProvider.System)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        if (!shutdownRequested.IsCompleted)
            ReportReady(store);
    }

    // Uses etcd's exact messages, because scripts and tests wait for them.
    private void ReportReady(KeyValueStore store)
    {
        log.Info("published local member to cluster through raft", ("local-member-id", store.Status.NodeId));
        log.Info("enabled capabilities for version", ("cluster-version", Version.Parse(settings.ReportedEtcdVersion).ToString(2)));
        log.Info("ready to serve client requests");
        foreach (ClientListenAddress listenAddress in settings.ClientListenAddresses.Where(
            listenAddress => listenAddress.TrafficKind != ClientListenAddress.MetricsTraffic))
        {
            log.Info(listenAddress.IsSecure ? "serving client traffic securely" : "serving client traffic insecurely; this is strongly discouraged!",
                ("traffic", listenAddress.TrafficKind), ("address", listenAddress.Address));
        }
        SystemdNotifier.Send("READY=1");
    }

    // A removed member exits with 0, so that a systemd unit with Restart=on-failure does not restart it in a loop.
    private int ReportFailureAndGetExitCode(Exception? cause)
    {
        if (cause is RaftKvException { Error: RaftKvError.Removed })
        {
            log.LogExitReason(LogLevel.Warning, "the member has been permanently removed from the cluster", ("error", cause.Message));
            return 0;
        }
        log.Fatal("the member has stopped with a fault", ("error", cause?.Message));
        return 1;
    }

    private static string DescribeStartupError(Exception error)
    {
        const string AddressInUseMessage = "address already in use";
        for (Exception? cause = error; cause is not null; cause = cause.InnerException)
        {
            if (cause is SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse }
                && !error.Message.Contains(AddressInUseMessage, StringComparison.Ordinal))
                return $"{error.Message} (bind: {AddressInUseMessage})";
        }
        return DirectoryErrors.Describe(error);
    }
}
