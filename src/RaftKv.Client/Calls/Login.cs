using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>What each request carries: the user's token, fetched when a server first asks for one and whenever it has run out.</summary>
internal sealed class Login(string? user, string? password, bool showsCertificate, Scheduler scheduler)
{
    private readonly AsyncMutex _renewing = new(scheduler);
    private Headers _headers = new(null);
    private volatile bool _wasNotNeeded;

    public bool HasUser => user is not null;

    /// <summary>Whether the token must come before the first request: a server that sees a certificate asks for none, and goes by that.</summary>
    public bool IsDue => showsCertificate && HasUser && !Present.HaveToken && !_wasNotNeeded;

    /// <summary>What requests carry at present.</summary>
    public Headers Present => Volatile.Read(ref _headers);

    /// <summary>What a request carries that cannot be made twice: with a token, if there is a user.</summary>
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

    /// <summary>Fetches another token, unless somebody has since.</summary>
    /// <param name="refused">What was refused.</param>
    /// <param name="at">Whom to ask.</param>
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

    /// <summary>The headers with one token. Nobody changes them.</summary>
    internal sealed class Headers(string? token)
    {
        public bool HaveToken => token is not null;

        /// <summary>For requests that a member without a leader refuses at once, so that another one is asked.</summary>
        public Metadata WithLeader { get; } = Make(token, needsLeader: true);

        /// <summary>For requests that any member answers.</summary>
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
