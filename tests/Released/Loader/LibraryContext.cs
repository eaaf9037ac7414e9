using System.Reflection;
using System.Runtime.Loader;

namespace RaftKv.Released;

/// <summary>Runs a second copy of this program's code with the RaftKv libraries of another folder, in this process.</summary>
/// <param name="folder">Holds RaftKv.dll and the libraries below it.</param>
public sealed class LibraryContext(string folder) : AssemblyLoadContext
{
    private Assembly? _copy;

    /// <summary>Calls the copy of a static method. Its arguments and its result must be types of the platform.</summary>
    public T Call<T>(Type type, string method, params object[] arguments)
    {
        _copy ??= LoadFromAssemblyPath(HasOptionsBaseClasses() ? type.Assembly.Location : LateBoundOptions.Rewrite(type.Assembly.Location));
        return (T)_copy.GetType(type.FullName!)!.GetMethod(method)!.Invoke(null, arguments)!;
    }

    // Orleans loads the references of every assembly in the process, which include integrations that the folder does not have.
    protected override Assembly? Load(AssemblyName assemblyName) =>
        assemblyName.Name!.Split('.')[0] == "RaftKv" && Path.GetFullPath(Path.Combine(folder, assemblyName.Name + ".dll")) is var path
            && (File.Exists(path) || assemblyName.Name == "RaftKv")
            ? LoadFromAssemblyPath(path)
            : null;

    private bool HasOptionsBaseClasses() => LoadFromAssemblyName(new AssemblyName("RaftKv.Node")).GetType("RaftKv.MemberOptionsBase") is not null;
}
