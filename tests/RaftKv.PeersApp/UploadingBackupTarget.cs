using System.Net;
using System.Net.Sockets;

namespace RaftKv.PeersApp;

/// <summary>Keeps backups in a shared folder, but also sends each file to a server, so that it loads the uplink as a bucket would.</summary>
/// <param name="folder">The folder.</param>
/// <param name="server">It reads each connection to its end, and then closes it.</param>
internal sealed class UploadingBackupTarget(string folder, IPEndPoint server) : IBackupTarget
{
    public async Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        // A canceled upload must not keep sending from the socket's buffer.
        using Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { LingerState = new LingerOption(enable: true, seconds: 0) };
        await socket.ConnectAsync(server, cancellationToken);
        await using NetworkStream upload = new(socket);
        string partialPath = Path.Combine(folder, $"{name}.partial");
        byte[] buffer = new byte[64 * 1024];
        await using (FileStream file = File.Create(partialPath))
        {
            for (int count; (count = await content.ReadAsync(buffer, cancellationToken)) > 0;)
            {
                await upload.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
                await file.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
            }
        }
        socket.Shutdown(SocketShutdown.Send);
        await upload.CopyToAsync(Stream.Null, cancellationToken);
        File.Move(partialPath, Path.Combine(folder, name));
    }

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) =>
        Task.FromResult<Stream>(File.OpenRead(Path.Combine(folder, name)));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<string>>([.. new DirectoryInfo(folder).EnumerateFiles().Select(static file => file.Name)]);

    public Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        File.Delete(Path.Combine(folder, name));
        return Task.CompletedTask;
    }
}
