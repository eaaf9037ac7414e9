using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using RaftKv.Etcd.Listening;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Gateway;

/// <summary>
/// Runs a JSON gateway call over a WebSocket, which lets a browser stream in both directions. The client's messages form the request body. Each line
/// of the response is sent as one message.
/// </summary>
internal static class GatewayWebSocketHandler
{
    // The subprotocol is the only header that a browser can set, so it carries the token: new WebSocket(url, ["Bearer", token]).
    private const string BearerSubprotocol = "Bearer";

    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(2);

    [SuppressMessage("ApiDesign", "RS0030", Justification = "CancelAfter uses the TimeProvider that its source was created with.")]
    public static async Task ServeAsync(HttpContext http, Func<HttpContext, Task> handler)
    {
        string? authToken = http.WebSockets.WebSocketRequestedProtocols is [BearerSubprotocol, var bearer] ? bearer : null;
        using WebSocket socket = await http.WebSockets.AcceptWebSocketAsync(authToken is null ? null : BearerSubprotocol).ConfigureAwait(false);
        using CancellationTokenSource callEndedSource = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        // Canceling a send aborts the socket, so a client that closes gets some time for the closing handshake.
        using CancellationTokenSource abortSource = new(Timeout.InfiniteTimeSpan, TimeProvider.System);
        using CancellationTokenRegistration abortRegistration = callEndedSource.Token.Register(() => abortSource.CancelAfter(CloseTimeout));
        using WebSocketLineStream responseStream = new(socket, abortSource.Token);
        Pipe requestPipe = new();
        DefaultHttpContext callContext = new() { RequestServices = http.RequestServices, User = http.User };
        // The access checks must see the caller as they would on the upgrade request.
        callContext.SetEndpoint(http.GetEndpoint());
        callContext.Features.Set(http.Features.Get<ITlsConnectionFeature>());
        callContext.Features.Set(http.Features.Get<PublicListenerFeature>());
        callContext.Features.Set(http.Features.Get<AccessPolicyFeature>());
        callContext.Features.Set<IHttpRequestLifetimeFeature>(new WebSocketLifetimeFeature(http) { RequestAborted = callEndedSource.Token });
        callContext.Features.Set(http.Features.Get<IHttpConnectionFeature>());
        callContext.Features.Set<IHttpResponseFeature>(new WebSocketResponseFeature(http, responseStream));
        foreach ((string name, Microsoft.Extensions.Primitives.StringValues value) in http.Request.Headers)
            callContext.Request.Headers[name] = value;
        if (authToken is not null)
            callContext.Request.Headers.Authorization = authToken;
        (callContext.Request.Body, callContext.Response.Body) = (requestPipe.Reader.AsStream(), responseStream);
        Task receiveTask = ReceiveAsync(socket, requestPipe.Writer, callEndedSource);
        try
        {
            await IgnoreDisconnectAsync(() => handler(callContext)).ConfigureAwait(false);
            await IgnoreDisconnectAsync(responseStream.FinishLineAndCloseAsync).ConfigureAwait(false);
        }
        finally
        {
            await requestPipe.Reader.CompleteAsync().ConfigureAwait(false);
            using CancellationTokenSource closeTimeoutSource = new(CloseTimeout, TimeProvider.System);
            using CancellationTokenRegistration timeoutRegistration = closeTimeoutSource.Token.Register(callEndedSource.Cancel);
            await receiveTask.ConfigureAwait(false);
        }
    }

    private static async Task IgnoreDisconnectAsync(Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (Exception e) when (IsDisconnect(e))
        {
            // The client has closed the socket or disconnected, so the error cannot be reported.
        }
    }

    // The call ends when the client closes the socket.
    private static async Task ReceiveAsync(WebSocket socket, PipeWriter requestPipe, CancellationTokenSource callEndedSource)
    {
        try
        {
            while (await socket.ReceiveAsync(requestPipe.GetMemory(), callEndedSource.Token).ConfigureAwait(false)
                is { MessageType: not WebSocketMessageType.Close } receiveResult)
            {
                requestPipe.Advance(receiveResult.Count);
                await requestPipe.FlushAsync(callEndedSource.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (IsDisconnect(e))
        {
            // The client disconnected without a close message. End the call all the same.
        }
        await callEndedSource.CancelAsync().ConfigureAwait(false);
    }

    private static bool IsDisconnect(Exception error) => error is WebSocketException or OperationCanceledException or IOException;

    private sealed class WebSocketResponseFeature(HttpContext upgradeRequest, WebSocketLineStream responseStream) : HttpResponseFeature
    {
        public override bool HasStarted => responseStream.HasWritten;

        // This releases the response's memory. The base class would drop the callback.
        public override void OnCompleted(Func<object, Task> callback, object state) => upgradeRequest.Response.OnCompleted(callback, state);
    }

    // Lets the server abort a stalled client that holds memory.
    private sealed class WebSocketLifetimeFeature(HttpContext upgradeRequest) : IHttpRequestLifetimeFeature
    {
        public CancellationToken RequestAborted { get; set; }

        public void Abort() => upgradeRequest.Abort();
    }
}
