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
using RaftKv.Node.Transport;

namespace RaftKv.Cli;

/// <summary>Runs one member and its API, from startup to shutdown.</summary>
internal sealed class Server(ServerSettings settings, JsonLog log, CancellationToken stop)
{
    /// <returns>The process's exit code.</returns>
    public async Task<int> RunAsync()
    {
        try
        {
            // Validate the cluster flags first, so that a rejected first start leaves no directory behind.
            if (!Directory.Exists(settings.DataDirectory))
                _ = settings.Cluster;
            PrivateFiles.CreateDirectory(settings.DataDirectory);
            using LibraryLog library = new(log, TimeProvider.System);
            using ILoggerFactory loggers = LoggerFactory.Create(logging => ApiHost.Filter(logging.AddProvider(library)));
            using IDisposable? tracing = settings.Tracing?.Start();
            TellStart();
            ICertificateSource? certificates = settings.Tls.ForPeers(settings.Peers, loggers.CreateLogger<PemCertificateSource>());
            EtcdTls? clientTls = settings.Tls.ForClients();
            ClientPorts ports = new(settings, clientTls);
            await new DirectoryTakeover(settings, certificates, log).RunAsync().ConfigureAwait(false);
            MemberIdentity identity = await IdentityResolver.EnterAsync(settings, certificates).ConfigureAwait(false);
            IReadOnlyList<EtcdMember> founders = settings.Founders(identity);
            foreach (EtcdMember founder in founders.Where(founder => identity.FounderUrls is not null || founder.Id > long.MaxValue))
                log.Numbers.Learn(founder.Id);
            KeyValueStoreOptions options = settings.Store(identity, certificates, loggers);
            if (settings.LogDirectory is not null && options.LogDirectory is null)
                TellThatLogStays();
            await using KeyValueStore store = await KeyValueStore.OpenAsync(options, stop).ConfigureAwait(false);
            // Use the store's peer URLs before the initial ones, because an initial member's URL may have switched to TLS since the bootstrap.
            settings.Peers.Follow(store);
            settings.Peers.Assume(founders);
            await library.FollowAsync(store).ConfigureAwait(false);
            store.Diagnostics.NameOf = log.Numbers.Of;
            if (clientTls is not null)
                store.Diagnostics.AddCertificates("clients", () => ReadCertificates(clientTls));
            await using WebApplication app = ApiHost.Build(settings, store, founders, ports, loggers);
            return await ServeAsync(store, app, library).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return 0;
        }
        catch (RaftKvException e) when (e.Error == RaftKvError.Removed)
        {
            return Failed(e);
        }
        catch (Exception e) when (e is RaftKvException or IOException or UnauthorizedAccessException or CryptographicException or SocketException)
        {
            log.Fatal("failed to start etcd", ("error", Describe(e)));
            return 1;
        }
    }

    // Returns the server's certificates and the CA that expires last. An old CA may stay in the file after a renewal.
    private static X509Certificate2Collection ReadCertificates(EtcdTls tls)
    {
        X509Certificate2Collection own = [];
        X509Certificate2Collection roots = [];
        own.ImportFromPemFile(tls.CertificateFile);
        if (tls.TrustedRootsFile is not null)
            roots.ImportFromPemFile(tls.TrustedRootsFile);
        return [.. own, .. roots.OrderBy(root => root.NotAfter).TakeLast(1)];
    }

    private void TellThatLogStays()
    {
        string remedy = LogFolder.Of(settings.DataDirectory, settings.LogDirectory) is { } folder
            ? $"to move it there, create the folder {folder} and restart the server"
            : "specify a directory outside the member's own files";
        log.Warn($"the log stays in the data directory although --wal-dir is given; {remedy}", ("wal-dir", settings.LogDirectory!));
    }

    private void TellStart()
    {
        log.Info("starting an etcd server", ("etcd-version", settings.Version), ("raftkv-version", VersionText.Product),
            ("name", settings.Name), ("data-dir", settings.DataDirectory));
        foreach ((string flag, int used) in settings.Lowered)
            log.Warn($"--{flag} is above this server's limit; requests beyond the limit are refused", ("limit", used));
        if (settings.ExposedBackups is { } folder)
            log.Warn("--backup-folder is inside the data directory, and is lost with it; use another disk or a bucket", ("backup-folder", folder));
        string[] idle = [.. settings.WithoutEffect.GroupBy(setting => setting.Reason, setting => setting.Name)
            .Select(alike => $"{string.Join(", ", alike)}: {alike.Key}")];
        if (idle.Length > 0)
            log.Warn("these settings have no effect", ("settings", idle));
    }

    // Probes and metrics are served from the start, because a member that is waiting for the others is still alive.
    private async Task<int> ServeAsync(KeyValueStore store, WebApplication app, LibraryLog library)
    {
        IHostApplicationLifetime lifetime = app.Services.GetRequiredService<IHostApplicationLifetime>();
        using PosixSignals signals = new(signal =>
        {
            log.Info("received signal; shutting down", ("signal", signal));
            lifetime.StopApplication();
        });
        using CancellationTokenRegistration stopped = stop.Register(lifetime.StopApplication);
        try
        {
            await app.StartAsync().ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (lifetime.ApplicationStopping.IsCancellationRequested)
        {
            return 0;
        }
        log.Info("now serving peer/client/metrics", ("local-member-id", store.Status.NodeId));
        foreach (Listener listener in settings.Listeners.Where(listener => listener.Traffic == Listener.Metrics))
            log.Info("serving metrics", ("address", listener.Address));
        Task ended = Task.WhenAny(Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lifetime.ApplicationStopping), store.Completion);
        Task serving = app.WaitUntilEtcdApiServesAsync();
        if (await Task.WhenAny(serving, ended).ConfigureAwait(false) == serving && serving.IsCompletedSuccessfully)
        {
            await library.LearnAsync().ConfigureAwait(false);
            await TellOnceReadyAsync(store, ended).ConfigureAwait(false);
        }
        await ended.ConfigureAwait(false);
        bool hasFailed = store.Completion.IsFaulted;
        SystemdNotification.Send("STOPPING=1");
        // Members that stop together then keep their quorum until all have drained and the last backup is saved.
        _ = store.PrepareStopAsync(ApiHost.StopPatience);
        using (CancellationTokenSource patience = new(ApiHost.StopPatience, TimeProvider.System))
            await app.StopAsync(patience.Token).ConfigureAwait(false);
        await store.DisposeAsync().ConfigureAwait(false);
        log.Info("closed etcd server", ("name", settings.Name), ("data-dir", settings.DataDirectory));
        return hasFailed ? Failed(store.Completion.Exception?.InnerException) : 0;
    }

    // A rolling restart under systemd stops the next member when this member reports ready. So report ready only once this member is part of the
    // quorum.
    private async Task TellOnceReadyAsync(KeyValueStore store, Task ended)
    {
        while (!store.Status.IsReady && !ended.IsCompleted)
            await Task.WhenAny(Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System), ended).ConfigureAwait(false);
        if (!ended.IsCompleted)
            TellReady(store);
    }

    // Uses etcd's exact messages, because scripts and tests wait for them.
    private void TellReady(KeyValueStore store)
    {
        log.Info("published local member to cluster through raft", ("local-member-id", store.Status.NodeId));
        log.Info("enabled capabilities for version", ("cluster-version", Version.Parse(settings.Version).ToString(2)));
        log.Info("ready to serve client requests");
        foreach (Listener listener in settings.Listeners.Where(listener => listener.Traffic != Listener.Metrics))
        {
            log.Info(listener.IsSecure ? "serving client traffic securely" : "serving client traffic insecurely; this is strongly discouraged!",
                ("traffic", listener.Traffic), ("address", listener.Address));
        }
        SystemdNotification.Send("READY=1");
    }

    // A removed member exits with 0, so that a systemd unit with Restart=on-failure does not restart it in a loop.
    private int Failed(Exception? cause)
    {
        if (cause is RaftKvException { Error: RaftKvError.Removed })
        {
            log.Exit(LogLevel.Warning, "the member has been permanently removed from the cluster", ("error", cause.Message));
            return 0;
        }
        log.Fatal("the member has stopped with a fault", ("error", cause?.Message));
        return 1;
    }

    private static string Describe(Exception met)
    {
        const string InUse = "address already in use";
        for (Exception? cause = met; cause is not null; cause = cause.InnerException)
        {
            if (cause is SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse }
                && !met.Message.Contains(InUse, StringComparison.Ordinal))
                return $"{met.Message} (bind: {InUse})";
        }
        return met.Message;
    }
}
