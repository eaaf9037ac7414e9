using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftKv.Load.Clusters;

/// <summary>One connection to a member, with the generated stubs of etcd's API: the same client for raftkv and for etcd.</summary>
internal sealed class ApiConnection : IDisposable
{
    /// <param name="address">Where the member is.</param>
    /// <param name="trust">What its certificate is checked by, if it has one.</param>
    /// <param name="token">Who calls, if it has users.</param>
    public ApiConnection(string address, X509ChainPolicy? trust, string? token)
    {
        HttpClient http = new(new SocketsHttpHandler
        {
            EnableMultipleHttp2Connections = true,
            InitialHttp2StreamWindowSize = 4 << 20,
            UseProxy = false,
            SslOptions = new SslClientAuthenticationOptions { CertificateChainPolicy = trust },
        })
        { Timeout = Timeout.InfiniteTimeSpan };
        if (token is not null)
            http.DefaultRequestHeaders.Add("token", token);
        GrpcChannelOptions options = new() { HttpClient = http, DisposeHttpClient = true, MaxReceiveMessageSize = null };
        Channel = GrpcChannel.ForAddress(address, options);
        Kv = new KV.KVClient(Channel);
    }

    public GrpcChannel Channel { get; }

    public KV.KVClient Kv { get; }

    public Maintenance.MaintenanceClient Maintenance => new(Channel);

    public Etcdserverpb.Watch.WatchClient Watch => new(Channel);

    public Task<StatusResponse> StatusAsync() => Maintenance.StatusAsync(new StatusRequest()).ResponseAsync;

    public async Task<long> RevisionAsync() => (await StatusAsync()).Header.Revision;

    public Task<PutResponse> PutAsync(ByteString key, ByteString value) => Kv.PutAsync(new PutRequest { Key = key, Value = value }).ResponseAsync;

    public Task<RangeResponse> GetAsync(ByteString key) => Kv.RangeAsync(new RangeRequest { Key = key }).ResponseAsync;

    /// <summary>Makes a call whose answers are not decoded, which would cost more than serving them. Returns their bytes.</summary>
    /// <param name="method">The service and the method, with a slash between.</param>
    /// <param name="request">What is asked.</param>
    public async Task<long> CallUnreadAsync(string method, IMessage request)
    {
        long bytes = 0;
        Marshaller<IMessage> marshaller = new((message, context) => context.Complete(message.ToByteArray()), context =>
        {
            bytes += context.PayloadLength;
            return request;
        });
        string[] names = method.Split('/');
        using AsyncServerStreamingCall<IMessage> call = Channel.CreateCallInvoker().AsyncServerStreamingCall(
            new Method<IMessage, IMessage>(MethodType.ServerStreaming, names[0], names[1], marshaller, marshaller), null, default, request);
        await call.ResponseStream.ReadAllAsync().LongCountAsync();
        return bytes;
    }

    public void Dispose() => Channel.Dispose();
}
