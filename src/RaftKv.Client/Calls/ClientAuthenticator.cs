using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>
/// Provides the request headers, including the user's token. The token is fetched before the first request, and again when a server rejects it.
/// </summary>
internal sealed class ClientAuthenticator(string? user, string? password, bool hasCertificate, TimeProvider time)
{
    // A login costs the server much CPU time. After this many refusals in a row, the last one stands in for further logins during the pause.
    private const int RefusalsBeforePause = 3;

    private static readonly TimeSpan LoginPause = TimeSpan.FromSeconds(1);

    private readonly AsyncMutex _tokenRenewalLock = new(Scheduler.FromTimeProvider(time));
    private (int Count, long At, Status Status) _refusals;
    private AuthHeaders _headers = new(null);
    private volatile bool _logsInOnDemand;

    public bool HasUser => user is not null;

    /// <summary>The current request headers.</summary>
    public AuthHeaders CurrentHeaders => Volatile.Read(ref _headers);

    private bool MustLogInFirst => HasUser && !CurrentHeaders.HasToken && !_logsInOnDemand;

    /// <summary>
    /// Returns the headers for a request, and logs in before the first one. A server would audit a request without a token as denied, or run it as
    /// the user of the client certificate.
    /// </summary>
    /// <exception cref="UnsentException">The login has failed, and the request must not be sent.</exception>
    public async ValueTask<AuthHeaders> LogInIfNeededAsync(EndpointConnection connection, bool needsLeader, CancellationToken cancellationToken)
    {
        // A login needs a quorum, and a local read does not. So a local read waits for a login only if the server is known to require one.
        if (!MustLogInFirst || !(needsLeader || hasCertificate || connection.HasReportedAuth))
            return CurrentHeaders;
        try
        {
            using IDisposable lockHandle = await _tokenRenewalLock.AcquireAsync(cancellationToken).ConfigureAwait(false);
            if (MustLogInFirst)
                await TryFirstLoginAsync(connection, needsLeader, cancellationToken).ConfigureAwait(false);
            return CurrentHeaders;
        }
        catch (OperationCanceledException)
        {
            throw new UnsentException(Status.DefaultCancelled);
        }
    }

    /// <summary>Returns the headers for a request that cannot be retried. It logs in first if there is a user but no token.</summary>
    public async Task<AuthHeaders> GetHeadersEnsuringLoginAsync(EndpointConnection connection, CancellationToken cancellationToken)
    {
        if (HasUser && !CurrentHeaders.HasToken)
        {
            try
            {
                await RenewTokenAsync(CurrentHeaders, connection, cancellationToken).ConfigureAwait(false);
            }
            catch (RpcException error) when (IsAuthDisabled(error))
            {
                _logsInOnDemand = true;
            }
        }
        return CurrentHeaders;
    }

    /// <summary>Fetches a new token, unless another request has already done so.</summary>
    /// <param name="rejectedHeaders">The headers whose token was rejected.</param>
    /// <param name="connection">The endpoint to log in at.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task RenewTokenAsync(AuthHeaders rejectedHeaders, EndpointConnection connection, CancellationToken cancellationToken)
    {
        using IDisposable lockHandle = await _tokenRenewalLock.AcquireAsync(cancellationToken).ConfigureAwait(false);
        if (CurrentHeaders == rejectedHeaders)
            await LogInAsync(connection, metadata: null, cancellationToken).ConfigureAwait(false);
    }

    private static bool IsAuthDisabled(RpcException error) => error.Status.Detail == "etcdserver: authentication is not enabled";

    // Without a certificate, a refused login does not fail the request, which may need no token. A local read does not wait for a leader either.
    private async Task TryFirstLoginAsync(EndpointConnection connection, bool needsLeader, CancellationToken cancellationToken)
    {
        try
        {
            await LogInAsync(connection, hasCertificate ? null : CurrentHeaders.LeaderRequiredMetadata, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            RetryDecision decision = RpcErrorClassifier.Classify(error);
            if (hasCertificate ? IsAuthDisabled(error) : decision.RetryMode != RetryMode.Later)
                _logsInOnDemand = true;
            else if (hasCertificate || needsLeader || decision.Error != RaftKvError.NoLeader)
                throw new UnsentException(error.Status);
        }
    }

    private async Task LogInAsync(EndpointConnection connection, Metadata? metadata, CancellationToken cancellationToken)
    {
        if (_refusals.Count >= RefusalsBeforePause && time.GetElapsedTime(_refusals.At) < LoginPause)
            throw new RpcException(_refusals.Status);
        AuthenticateRequest request = new() { Name = user, Password = password };
        try
        {
            AuthenticateResponse response = await connection.AuthClient.AuthenticateAsync(
                request, metadata, cancellationToken: cancellationToken).ConfigureAwait(false);
            _refusals = default;
            Volatile.Write(ref _headers, new AuthHeaders(response.Token));
        }
        catch (RpcException refusal) when (refusal.Status.Detail == "etcdserver: authentication failed, invalid user ID or password")
        {
            _refusals = (Math.Min(_refusals.Count + 1, RefusalsBeforePause), time.GetTimestamp(), refusal.Status);
            throw;
        }
    }

    /// <summary>The headers for one token. They are shared, and must not be modified.</summary>
    internal sealed class AuthHeaders(string? token)
    {
        public bool HasToken => token is not null;

        /// <summary>Headers that make a member without a leader reject the request immediately, so that the client can fail over.</summary>
        public Metadata LeaderRequiredMetadata { get; } = CreateMetadata(token, needsLeader: true);

        /// <summary>Headers for requests that need no leader.</summary>
        public Metadata LeaderOptionalMetadata { get; } = CreateMetadata(token, needsLeader: false);

        private static Metadata CreateMetadata(string? token, bool needsLeader)
        {
            Metadata headers = [];
            if (token is not null)
                headers.Add("token", token);
            if (needsLeader)
                headers.Add("hasleader", "true");
            return headers;
        }
    }
}
