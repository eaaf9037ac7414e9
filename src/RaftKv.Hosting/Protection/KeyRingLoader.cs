using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting.Protection;

/// <summary>
/// Loads a web application's key ring in the background, and lets requests wait for it asynchronously. Data protection has only synchronous methods,
/// so each early request would otherwise block a pool thread. Requests of peers are handled by an outer filter, and never get here.
/// </summary>
internal sealed class KeyRingLoader(IServiceProvider services) : IStartupFilter
{
    private static readonly TimeSpan OutageWaitMax = TimeSpan.FromSeconds(5);

    // The store's RequestTimeout normally ends the first attempt much earlier.
    private static readonly TimeSpan FirstAttemptWaitMax = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource _firstAttempt = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ProbeDetector _probes = new(services);
    private readonly bool _hasSessions = services.GetService<IServiceProviderIsService>()?.IsService(typeof(ISessionStore)) == true;

    // Null once requests need no special treatment, or if the application has replaced the repository.
    private volatile KeyRingReader? _reader;
    private volatile string? _notLoadedReason = "The store has not responded yet.";
    private bool _isLoading;

    /// <summary>Why the key ring is not loaded. Null once it is, or if the application has replaced the repository.</summary>
    public string? NotLoadedReason => _notLoadedReason;

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => application =>
    {
        application.Use((context, rest) => _reader is { } reader ? ServeAsync(context, rest, reader) : rest(context));
        next(application);
        StartLoading();
    };

    /// <summary>Starts to load the key ring, unless it is loaded or being loaded.</summary>
    public void StartLoading()
    {
        if (_notLoadedReason is not null && !DocumentGenerationDetector.IsGenerating && !Interlocked.Exchange(ref _isLoading, true))
            _ = LoadAsync(services.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? CancellationToken.None);
    }

    private async Task ServeAsync(HttpContext context, RequestDelegate next, KeyRingReader reader)
    {
        if (!_completion.Task.IsCompleted && !_probes.IsProbe(context.Request))
        {
            // During an outage, requests that are unlikely to need a key stay fast.
            if (_hasSessions || context.Request.Headers is { Cookie.Count: > 0 } or { Authorization.Count: > 0 })
            {
                TimeSpan timeout = reader.RequestTimeout < OutageWaitMax ? reader.RequestTimeout : OutageWaitMax;
                await WaitAsync(_completion.Task, timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            await WaitAsync(_firstAttempt.Task, FirstAttemptWaitMax).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (context.RequestAborted.IsCancellationRequested)
                return;
        }
        if (reader.IsStartupOver)
            _reader = null;
        reader.EnterWebRequest();
        await next(context).ConfigureAwait(false);

        Task WaitAsync(Task task, TimeSpan timeout) => task.WaitAsync(timeout, TimeProvider.System, context.RequestAborted);
    }

    private async Task LoadAsync(CancellationToken stopping)
    {
        TraceSuppressor.Suppress();
        GuardedLogger<KeyValueStore> logger = new(services);
        KeyRingReader? reader = null;
        try
        {
            if (services.GetRequiredService<IOptions<KeyManagementOptions>>().Value.XmlRepository is DataProtectionKeyRepository repository)
            {
                _reader = reader = repository.Reader;
                for (RetryBackoff backoff = new(reader.StoreClock); !await TryLoadAsync(reader, stopping).ConfigureAwait(false);)
                {
                    _firstAttempt.TrySetResult();
                    await backoff.DelayAsync(stopping).ConfigureAwait(false);
                }
            }
            _notLoadedReason = null;
        }
        catch (Exception failure)
        {
            if (!stopping.IsCancellationRequested && !TransientFailureClassifier.IsStoreClosed(failure) && failure.Message != _notLoadedReason)
                HostingLog.KeyRingNotLoaded(logger, failure.Message);
            _notLoadedReason = failure.Message;
        }
        finally
        {
            reader?.EndPreloading();
            _completion.TrySetResult();
            _firstAttempt.TrySetResult();
            Volatile.Write(ref _isLoading, false);
        }
    }

    private async Task<bool> TryLoadAsync(KeyRingReader reader, CancellationToken stopping)
    {
        try
        {
            // Data protection logs each failure as an error, so it is called only once the store has responded.
            await reader.PreloadAsync(stopping).ConfigureAwait(false);
            await Task.Factory.StartNew(
                () => services.GetRequiredService<IKeyRingProvider>().GetCurrentKeyRing(), stopping, TaskCreationOptions.LongRunning,
                TaskScheduler.Default).ConfigureAwait(false);
            return true;
        }
        catch (RaftKvException failure) when (TransientFailureClassifier.IsOutage(failure) && failure.Error != RaftKvError.NoSpace)
        {
            _notLoadedReason = failure.Message;
            return false;
        }
    }
}
