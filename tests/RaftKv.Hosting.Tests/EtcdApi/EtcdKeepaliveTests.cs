using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/operating/etcd.md, "Ports and probes".</summary>
public sealed class EtcdKeepaliveTests
{
    private const int LinuxUserTimeoutOption = 18;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_connection_is_probed_after_thirty_idle_seconds_and_has_no_user_timeout(bool usesHttp2)
    {
        Socket? socket = null;
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using EtcdPort port = await EtcdPort.OpenAsync(store, beforeRequest: http =>
        {
            socket = http.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
            return Task.CompletedTask;
        });
        using HttpClient client = new()
        {
            DefaultRequestVersion = usesHttp2 ? HttpVersion.Version20 : HttpVersion.Version11,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };

        await client.GetStringAsync(new Uri($"{port.Url}/version"));

        Assert.NotEqual(0, socket!.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive));
        Assert.Equal(30, socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime));
        Assert.Equal(30, socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval));
        if (OperatingSystem.IsLinux())
        {
            byte[] userTimeout = new byte[sizeof(int)];
            socket.GetRawSocketOption((int)ProtocolType.Tcp, LinuxUserTimeoutOption, userTimeout);
            Assert.Equal(0, BitConverter.ToInt32(userTimeout));
        }
    }
}
