using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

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
    public static async Task ServeAsync(HttpContext http, Func<HttpContext, Task> serve)
    {
        string? token = http.WebSockets.WebSocketRequestedProtocols is [BearerSubprotocol, var bearer] ? bearer : null;
        using WebSocket socket = await http.WebSockets.AcceptWebSocketAsync(token is null ? null : BearerSubprotocol).ConfigureAwait(false);
        using CancellationTokenSource callEnded = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        // Canceling a send aborts the socket, so a client that closes gets some time for the closing handshake.
        using CancellationTokenSource abort = new(Timeout.InfiniteTimeSpan, TimeProvider.System);
        using CancellationTokenRegistration abortRegistration = callEnded.Token.Register(() => abort.CancelAfter(CloseTimeout));
        using WebSocketLineStream responses = new(socket, abort.Token);
        Pipe requests = new();
        DefaultHttpContext call = new() { RequestAborted = callEnded.Token, RequestServices = http.RequestServices };
        call.Features.Set(http.Features.Get<IHttpConnectionFeature>());
        call.Features.Set<IHttpResponseFeature>(new WebSocketResponseFeature(responses));
        foreach ((string name, Microsoft.Extensions.Primitives.StringValues value) in http.Request.Headers)
            call.Request.Headers[name] = value;
        if (token is not null)
            call.Request.Headers.Authorization = token;
        (call.Request.Body, call.Response.Body) = (requests.Reader.AsStream(), responses);
        Task receiving = ReceiveAsync(socket, requests.Writer, callEnded);
        try
        {
            await IgnoreDisconnectAsync(() => serve(call)).ConfigureAwait(false);
            await IgnoreDisconnectAsync(responses.EndAsync).ConfigureAwait(false);
        }
        finally
        {
            await requests.Reader.CompleteAsync().ConfigureAwait(false);
            using CancellationTokenSource timeout = new(CloseTimeout, TimeProvider.System);
            using CancellationTokenRegistration closing = timeout.Token.Register(callEnded.Cancel);
            await receiving.ConfigureAwait(false);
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
    private static async Task ReceiveAsync(WebSocket socket, PipeWriter requests, CancellationTokenSource callEnded)
    {
        try
        {
            while (await socket.ReceiveAsync(requests.GetMemory(), callEnded.Token).ConfigureAwait(false)
                is { MessageType: not WebSocketMessageType.Close } part)
            {
                requests.Advance(part.Count);
                await requests.FlushAsync(callEnded.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (IsDisconnect(e))
        {
            // The client disconnected without a close message. End the call all the same.
        }
        await callEnded.CancelAsync().ConfigureAwait(false);
    }

    private static bool IsDisconnect(Exception error) => error is WebSocketException or OperationCanceledException or IOException;

    private sealed class WebSocketResponseFeature(WebSocketLineStream responses) : HttpResponseFeature
    {
        public override bool HasStarted => responses.HasWritten;
    }
}
