using System.Net.Sockets;
using System.Runtime.InteropServices;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;

namespace RaftKv.Node.Tests.Transport;

public sealed class ListenerSocketTests
{
    [Fact]
    public void A_closed_port_can_be_bound_again_while_a_child_process_holds_a_copy_of_the_listener()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux can shut a listener down.");
        using ReservedPort port = new();
        RaftNodeOptions options = new() { Listen = port.Address };
        using Socket first = PeerListenSocketFactory.Open(options)!;
        using SafeSocketHandle copy = new(Duplicate((int)first.Handle), ownsHandle: true);
        Assert.False(copy.IsInvalid);

        first.Close();

        using Socket second = PeerListenSocketFactory.Open(options)!;
        Assert.Equal(port.Address, second.LocalEndPoint);
    }

    [DllImport("libc", EntryPoint = "dup"), DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Duplicate(int descriptor);
}
