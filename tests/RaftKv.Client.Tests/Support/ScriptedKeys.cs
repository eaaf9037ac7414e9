using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Tests.Support;

/// <summary>A server that is asked for keys and answers when and how a test says. The value of each key is the key itself.</summary>
internal sealed class ScriptedKeys : IAsyncDisposable
{
    private const int PrefixBytes = 5;

    private readonly WebApplication _server;
    private readonly Func<string[], Task<Status>> _checker;

    private ScriptedKeys(Func<string[], Task<Status>> check)
    {
        _checker = check;
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(static server =>
            server.Listen(IPAddress.Loopback, 0, static listener => listener.Protocols = HttpProtocols.Http2));
        _server = builder.Build();
        _server.MapPost("/etcdserverpb.KV/Range", (RequestDelegate)(context => ServeAsync(context, isTogether: false)));
        // The key of a put stands where that of a range does.
        _server.MapPost("/etcdserverpb.KV/Put", (RequestDelegate)(context => ServeAsync(context, isTogether: false)));
        _server.MapPost("/etcdserverpb.KV/Txn", (RequestDelegate)(context => ServeAsync(context, isTogether: true)));
        _server.MapPost("/etcdserverpb.Watch/Watch", (RequestDelegate)(context =>
        {
            WatchOpened.TrySetResult();
            return context.Request.Body.CopyToAsync(Stream.Null);
        }));
    }

    /// <summary>Completes when a client opens a watch stream, which gets no response.</summary>
    public TaskCompletionSource WatchOpened { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The keys of each request so far.</summary>
    public ConcurrentQueue<string[]> Requests { get; } = [];

    public string Address => _server.Urls.Single();

    /// <summary>Starts it.</summary>
    /// <param name="check">Says for the keys of a request whether they are answered.</param>
    public static async Task<ScriptedKeys> StartAsync(Func<string[], Task<Status>> check)
    {
        ScriptedKeys keys = new(check);
        await keys._server.StartAsync();
        return keys;
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private async Task ServeAsync(HttpContext context, bool isTogether)
    {
        using MemoryStream body = new();
        await context.Request.Body.CopyToAsync(body);
        byte[] message = body.ToArray()[PrefixBytes..];
        string[] keys = isTogether
            ? [.. TxnRequest.Parser.ParseFrom(message).Success.Select(static operation => operation.RequestRange.Key.ToStringUtf8())]
            : [RangeRequest.Parser.ParseFrom(message).Key.ToStringUtf8()];
        Requests.Enqueue(keys);

        Status status = await _checker(keys);
        context.Response.ContentType = "application/grpc";
        if (status.StatusCode == StatusCode.OK)
        {
            byte[] response = isTogether ? Together(keys).ToByteArray() : Found(keys[0]).ToByteArray();
            byte[] prefix = new byte[PrefixBytes];
            BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), response.Length);
            await context.Response.Body.WriteAsync((byte[])[.. prefix, .. response]);
        }
        context.Response.AppendTrailer("grpc-status", $"{(int)status.StatusCode}");
        context.Response.AppendTrailer("grpc-message", status.Detail);
    }

    private static RangeResponse Found(string key)
    {
        ByteString text = ByteString.CopyFromUtf8(key);
        return new RangeResponse
        {
            Header = new ResponseHeader { Revision = 1 },
            Count = 1,
            Kvs = { new Etcd.Wire.KeyValue { Key = text, Value = text } },
        };
    }

    private static TxnResponse Together(string[] keys)
    {
        TxnResponse response = new() { Header = new ResponseHeader { Revision = 1 }, Succeeded = true };
        response.Responses.AddRange(keys.Select(static key => new ResponseOp { ResponseRange = Found(key) }));
        return response;
    }
}
