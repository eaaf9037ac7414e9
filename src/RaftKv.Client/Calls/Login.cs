using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>
/// Provides the request headers, including the user's token. The token is fetched when a server first requires one, and again when it expires.
/// </summary>
internal sealed class Login(string? user, string? password, bool showsCertificate, Scheduler scheduler)
{
    private readonly AsyncMutex _renewing = new(scheduler);
    private Headers _headers = new(null);
    private volatile bool _wasNotNeeded;

    public bool HasUser => user is not null;

    /// <summary>
    /// Whether to log in before the first request. Otherwise a server would use the client certificate's identity, and never ask for a token.
    /// </summary>
    public bool IsDue => showsCertificate && HasUser && !Present.HaveToken && !_wasNotNeeded;

    /// <summary>The current request headers.</summary>
    public Headers Present => Volatile.Read(ref _headers);

    /// <summary>Returns the headers for a request that cannot be retried. It logs in first if there is a user but no token.</summary>
    public async Task<Headers> GetAsync(Connection at, CancellationToken cancellationToken)
    {
        if (HasUser && !Present.HaveToken)
        {
            try
            {
                await RenewAsync(Present, at, cancellationToken).ConfigureAwait(false);
            }
            catch (RpcException open) when (open.Status.Detail == "etcdserver: authentication is not enabled")
            {
                _wasNotNeeded = true;
            }
        }
        return Present;
    }

    /// <summary>Fetches a new token, unless another request has already done so.</summary>
    /// <param name="refused">The headers whose token was rejected.</param>
    /// <param name="at">The endpoint to log in at.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task RenewAsync(Headers refused, Connection at, CancellationToken cancellationToken)
    {
        using IDisposable held = await _renewing.AcquireAsync(cancellationToken).ConfigureAwait(false);
        if (Present != refused)
            return;
        AuthenticateRequest request = new() { Name = user, Password = password };
        AuthenticateResponse answer = await at.Users.AuthenticateAsync(request, cancellationToken: cancellationToken).ConfigureAwait(false);
        Volatile.Write(ref _headers, new Headers(answer.Token));
    }

    /// <summary>The headers for one token. They are shared, and must not be modified.</summary>
    internal sealed class Headers(string? token)
    {
        public bool HaveToken => token is not null;

        /// <summary>Headers that make a member without a leader reject the request immediately, so that the client can fail over.</summary>
        public Metadata WithLeader { get; } = Make(token, needsLeader: true);

        /// <summary>Headers for requests that need no leader.</summary>
        public Metadata Anywhere { get; } = Make(token, needsLeader: false);

        private static Metadata Make(string? token, bool needsLeader)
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
