using RaftKv.Released;
using RaftKv.Released.Behavior;

if (args is not [string libraries, string etcdUrl, ..] || args.Length > 3 || !File.Exists(Path.Combine(libraries, "RaftKv.dll")))
{
    Console.Error.WriteLine("Usage: Behavior LIBRARIES ETCD_URL [FILTER]. LIBRARIES is a folder with RaftKv.dll and the other libraries of a build.");
    return 2;
}

string filter = args.Length == 3 ? args[2] : "";
return await new LibraryContext(libraries).Call<Task<int>>(typeof(ScenarioRunner), nameof(ScenarioRunner.RunAsync), etcdUrl, filter);
